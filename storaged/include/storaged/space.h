/* Free space across the drives of all hosts. */
#pragma once
#include <stdbool.h>

struct storage;

/* Whether new blocks need drives that are nearly full, or find no space. From reactor 0. */
bool storage_space_is_scarce(const struct storage *storage);
