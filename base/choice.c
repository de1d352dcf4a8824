/* See base/choice.h. */
#include "base/choice.h"

#include "base/array.h"
#include "base/secret_file.h"

static bool spells(const char *text, struct slice word)
{
    return slice_equal_nocase(secret_trim(slice_of_text(text)), word);
}

bool choice_is(const char *text, const char *word)
{
    return spells(text, slice_of_text(word));
}

bool switch_is_word(const char *text, bool on)
{
    static const char *const words[][2] = {
        {"off", "on"},           {"false", "true"}, {"no", "yes"}, {"disable", "enable"},
        {"disabled", "enabled"}, {"f", "t"},        {"n", "y"},
    };
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (choice_is(text, words[i][on]))
            return true;
    }
    return false;
}

static bool switch_is(const char *text, bool on)
{
    return switch_is_word(text, on) || choice_is(text, on ? "1" : "0");
}

enum err switch_parse(const char *text, bool *out_on)
{
    if (!switch_is(text, true) && !switch_is(text, false))
        return FAIL(ERR_INVALID, "invalid switch");
    *out_on = switch_is(text, true);
    return OK;
}

bool choice_is_none(const char *text)
{
    return choice_is(text, "none") || switch_is_word(text, false);
}

static struct slice take_choice(struct slice *choices)
{
    return slice_take_field(choices, slice_find(*choices, '|') < choices->bytes ? '|' : ' ');
}

static bool has_on(struct slice choices)
{
    while (choices.bytes > 0) {
        if (slice_equal_text(take_choice(&choices), "on"))
            return true;
    }
    return false;
}

static bool stands_for(const char *text, struct slice choice, struct slice choices)
{
    if (slice_equal_text(choice, "on"))
        return switch_is(text, true);
    if (slice_equal_text(choice, "off"))
        return has_on(choices) ? switch_is(text, false) : choice_is_none(text);
    return spells(text, choice) || (slice_equal_text(choice, "warn") && choice_is(text, "warning"));
}

enum err choice_parse(const char *text, struct slice choices, struct slice *out_choice)
{
    for (struct slice rest = choices; rest.bytes > 0;) {
        struct slice choice = take_choice(&rest);
        if (stands_for(text, choice, choices)) {
            *out_choice = choice;
            return OK;
        }
    }
    return FAIL(ERR_INVALID, "invalid choice");
}
