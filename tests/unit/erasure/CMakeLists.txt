shale_unit_test(codec USES erasure base)
shale_unit_test(geometry USES erasure base)
shale_optimize(test_codec test_geometry)
