/* Compares names and DNs beyond ASCII, as OpenLDAP's caseIgnoreMatch does: simple lower case, then
 * NFKC, both of Unicode 3.2. The full case folding of RFC 4518 would merge entries that OpenLDAP
 * keeps apart, such as Weiß and Weiss, and give one the rights of the other.
 *
 * The arguments are folded (directory_names.h). That form is stored, so it covers only ASCII. */
#pragma once
#include "base/slice.h"

/* In a pattern, only the ASCII characters * and ? are wildcards. */
bool directory_matches(struct slice pattern, struct slice text);
bool directory_patterns_equal(struct slice a, struct slice b);
/* The pattern that matches only `text`. It has * and ? in their full-width forms, which are equal
 * to them in a directory. Release it with mem_free. */
char *directory_literal_pattern(struct slice text);
