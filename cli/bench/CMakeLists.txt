# shale bench.
shale_module(cli_bench
    SOURCES bench.c bench_client.c bench_report.c samples.c
    USES cli_host runtime_linux s3 PkgConfig::CRYPTO m
    EXPORTS cli_command cli_terminal http_client)
