# Write commit.c in the current directory: cmake -DSOURCE=DIR -P commit.cmake
cmake_minimum_required(VERSION 3.25...4.4)

# `git archive` puts the commit here (.gitattributes).
set(commit "$Format:%H$")

# Without the test for .git, sources unpacked inside another repository would get its commit.
find_program(git git)
if(git AND EXISTS ${SOURCE}/.git)
    execute_process(COMMAND ${git} -C ${SOURCE} rev-parse HEAD
        OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    execute_process(COMMAND ${git} -C ${SOURCE} --no-optional-locks status --porcelain -uno
        OUTPUT_VARIABLE changes ERROR_QUIET)
endif()

if(commit MATCHES "^[0-9a-f]+$")
    string(SUBSTRING ${commit} 0 12 commit)
    if(NOT "${changes}" STREQUAL "")
        string(APPEND commit -dirty)
    endif()
else()
    set(commit unknown)
endif()
file(CONFIGURE OUTPUT commit.c CONTENT "const char SHALE_COMMIT[] = \"${commit}\";\n")
