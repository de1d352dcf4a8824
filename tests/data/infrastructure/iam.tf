# As written for AWS, apart from the provider's endpoints. docs/reference/iam-api.md explains them.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }
variable "control_endpoint" { type = string }
variable "changed" { type = bool }

provider "aws" {
  region            = "us-east-1"
  s3_use_path_style = true
  endpoints {
    s3        = var.endpoint
    s3control = var.control_endpoint
    iam       = var.endpoint
    sts       = var.endpoint
  }
  default_tags {
    tags = { managed-by = "OpenTofu" }
  }
}

data "aws_caller_identity" "me" {}

data "aws_iam_policy" "reader" { name = "AmazonS3ReadOnlyAccess" }

resource "aws_s3_account_public_access_block" "account" {
  block_public_acls   = true
  block_public_policy = !var.changed
}

resource "aws_s3_bucket" "orders" {
  bucket        = "orders"
  force_destroy = true
  tags          = var.changed ? { stage = "live" } : { stage = "test", owner = "ann" }
}

resource "aws_s3_bucket_policy" "orders" {
  bucket = aws_s3_bucket.orders.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Deny"
      Principal = { AWS = aws_iam_role.auditor.arn }
      Action    = "s3:GetObject"
      Resource  = "${aws_s3_bucket.orders.arn}/private/*"
    }]
  })
}

data "aws_iam_policy_document" "write" {
  statement {
    actions   = var.changed ? ["s3:PutObject", "s3:DeleteObject"] : ["s3:PutObject"]
    resources = ["${aws_s3_bucket.orders.arn}/*"]
  }
}

data "aws_iam_policy_document" "list" {
  statement {
    actions   = [var.changed ? "s3:ListBucket*" : "s3:ListBucket"]
    resources = [aws_s3_bucket.orders.arn]
  }
}

resource "aws_iam_policy" "write" {
  name        = "write-orders"
  path        = "/apps/"
  description = "Write the orders"
  policy      = data.aws_iam_policy_document.write.json
  tags        = var.changed ? {} : { stage = "test" }
}

resource "aws_iam_user" "app" {
  name          = "app"
  path          = "/apps/"
  force_destroy = true
  tags          = var.changed ? { stage = "live" } : { stage = "test", owner = "ann" }
}

resource "aws_iam_access_key" "app" { user = aws_iam_user.app.name }

resource "aws_iam_access_key" "spare" {
  user   = aws_iam_user.app.name
  status = var.changed ? "Active" : "Inactive"
}

resource "aws_iam_user_policy" "list" {
  user   = aws_iam_user.app.name
  policy = data.aws_iam_policy_document.list.json
}

resource "aws_iam_user_policy_attachment" "write" {
  count      = var.changed ? 1 : 0
  user       = aws_iam_user.app.name
  policy_arn = aws_iam_policy.write.arn
}

resource "aws_iam_group" "writers" {
  name = "writers"
  path = var.changed ? "/live/" : "/"
}

resource "aws_iam_group_policy" "list" {
  group  = aws_iam_group.writers.name
  policy = data.aws_iam_policy_document.list.json
}

resource "aws_iam_group_policy_attachment" "write" {
  group      = aws_iam_group.writers.name
  policy_arn = aws_iam_policy.write.arn
}

resource "aws_iam_user_group_membership" "app" {
  user   = aws_iam_user.app.name
  groups = [aws_iam_group.writers.name]
}

resource "aws_iam_role" "auditor" {
  name                 = "auditor"
  description          = var.changed ? "Reads the orders" : null
  max_session_duration = var.changed ? 7200 : 3600
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { AWS = var.changed ? aws_iam_user.app.arn : data.aws_caller_identity.me.account_id }
    }]
  })
}

resource "aws_iam_role_policy" "list" {
  role   = aws_iam_role.auditor.id
  policy = data.aws_iam_policy_document.list.json
}

resource "aws_iam_role_policy_attachment" "read" {
  role       = aws_iam_role.auditor.name
  policy_arn = data.aws_iam_policy.reader.arn
}

output "role" { value = aws_iam_role.auditor.arn }

output "key" {
  value     = [aws_iam_access_key.app.id, aws_iam_access_key.app.secret]
  sensitive = true
}
