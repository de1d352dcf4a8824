# What several commands share: arguments and tables.
shale_module(cli_terminal
    SOURCES data_directory.c expand.c places.c table.c
    USES PkgConfig::ICU
    EXPORTS runtime base)
