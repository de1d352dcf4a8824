# From the lowest layer to the highest.
add_subdirectory(command)
add_subdirectory(host)
add_subdirectory(terminal)
add_subdirectory(offline)
add_subdirectory(admin)
add_subdirectory(bench)
add_subdirectory(controller)
add_subdirectory(import)
add_subdirectory(mc)

add_executable(shale
    console_listener.c doctor.c main.c meta.c offline_main.c options.c options_complete.c
    failed_start.c minio_flags.c preflight.c server.c server_output.c
    bucket_directories.c minio_options.c minio_targets.c minio_variables.c startup_plans.c
    directory_watch.c minio_cluster.c minio_spelling.c waiting_listener.c
    server_command.c kms_flags.c spare_memory.c stopped_drives.c vacant.c
    import_record.c server_settings.c startup_import.c startup_provision.c
    recover_command.c webhdfs_listener.c website_listener.c extra_listeners.c sign_in_flags.c
    wrong_port.c server_variables.c)
target_link_libraries(shale PRIVATE cli_admin cli_bench cli_command cli_host cli_import cli_terminal
    offline node_admin gateway_webhdfs
    gateway_gcs
    cli_controller cli_mc
    node_console node_mc node cluster erasure http http_client notify runtime_linux
    PkgConfig::CRYPTO m)
set_target_properties(shale PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
target_compile_definitions(shale PRIVATE SHALE_VERSION="${PROJECT_VERSION}"
    SHALE_VERSION_MINOR=${PROJECT_VERSION_MINOR})

# Runs in every build, and rewrites commit.c only when the commit has changed.
add_custom_target(commit BYPRODUCTS commit.c VERBATIM
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR}
        -P ${PROJECT_SOURCE_DIR}/cmake/commit.cmake)
target_sources(shale PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/commit.c)
add_dependencies(shale commit)
