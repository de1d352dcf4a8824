/* Fields of a response. */
#pragma once
#include "s3/json_fields.h"
