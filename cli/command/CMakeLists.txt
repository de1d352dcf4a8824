# Option tables: the parser, --help, completion and the export for generated documentation.
shale_module(cli_command
    SOURCES command_complete.c command_error.c command_help.c command_json.c command_operands.c
            command_actions.c command_parse.c command_table.c
            command_variables.c spelling.c
    USES PkgConfig::JANSSON
    EXPORTS base)
