# Requests and responses without a network.
shale_library(exchange
    SOURCES exchange.c exchange_memory.c exchange_pacer.c forwarded.c link_page.c proxy_filter.c
            source_counts.c
    HEADERS gateway/exchange.h gateway/exchange_memory.h gateway/forwarded.h gateway/link_page.h
            gateway/proxy_filter.h gateway/source_counts.h
    EXPORTS runtime s3 base)
