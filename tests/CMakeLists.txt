# Linking the test programs is a quarter of their build with the usual linker.
find_program(MOLD_PROGRAM mold)
if(MOLD_PROGRAM AND NOT (SHALE_FUZZ OR SHALE_COVERAGE OR SHALE_SANITIZE STREQUAL "thread"
                         OR CMAKE_CROSSCOMPILING))
    add_link_options(-fuse-ld=mold)
endif()

add_custom_target(seeded)
foreach(layer base runtime rpc cluster kv erasure meta storaged gateway node cli)
    add_subdirectory(unit/${layer})
endforeach()
add_subdirectory(models)
add_subdirectory(sim)
add_subdirectory(fuzz)
add_subdirectory(bench)
