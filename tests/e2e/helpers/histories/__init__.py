"""Random histories of a real MinIO, which is then the oracle for Shale. minio_histories.py runs them."""
