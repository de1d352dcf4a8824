/* Switches and other choices as people type them, in flags, variables and files. Letter case and
 * the padding of base/secret_file.h are ignored. */
#pragma once
#include "base/err.h"
#include "base/slice.h"

#define SWITCH_RULE "on or off"

/* On is on, true, yes, enable, enabled, t, y or 1. Off is off, false, no, disable, disabled, f, n
 * or 0. ERR_INVALID: anything else. */
enum err switch_parse(const char *text, bool *out_on);

/* Whether `text` spells the position `on` in letters. Where a setting takes more than a switch, 0
 * and 1 could be amounts. */
bool switch_is_word(const char *text, bool on);

/* Whether `text` removes a limit or another optional setting: none, or a word for off. */
bool choice_is_none(const char *text);

/* Whether `text` is the one choice `word`. */
bool choice_is(const char *text, const char *word);

/* Find `text` among `choices`, which spaces or bars separate. The choices `on` and `off` have all
 * spellings of a switch, an `off` without `on` those of choice_is_none, and `warn` also `warning`.
 * out_choice  as `choices` spells it.
 * ERR_INVALID: it is none of them. */
enum err choice_parse(const char *text, struct slice choices, struct slice *out_choice);
