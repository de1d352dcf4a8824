# Amazon's APIs for accounts: IAM, the part of S3 Control that belongs to it, and the forms that IAM
# shares with STS.
shale_module(gateway_iam
    SOURCES iam.c iam_attachments.c iam_call.c iam_entities.c iam_keys.c iam_policies.c
            query_form.c s3_control.c
    USES PkgConfig::CRYPTO PkgConfig::JANSSON
    EXPORTS gateway_bucket)
