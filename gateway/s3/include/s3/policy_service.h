/* The actions of STS and KMS that Shale evaluates. */
#pragma once

#define STS_ASSUME_ROLE "sts:AssumeRole"
#define STS_ASSUME_ROLE_WITH_WEB_IDENTITY "sts:AssumeRoleWithWebIdentity"
#define KMS_DECRYPT "kms:Decrypt"
#define KMS_GENERATE_DATA_KEY "kms:GenerateDataKey"
