/* URLs that administrators configure, split by libcurl's parser. */
#pragma once
#include <stdbool.h>

/* Every string is set; a part that the URL lacks is "". */
struct url {
    char *scheme;  /* in lower case */
    char *host;    /* an IPv6 address keeps its brackets */
    char *address; /* HOST or HOST:PORT */
    char *path;    /* at least "/"; not decoded */
    char *query;   /* with its "?"; not decoded */
    bool has_credentials, has_fragment;
};

/* Split an absolute URL of any scheme. False: it is malformed, or has a character other than
 * visible ASCII. *out_url is then unchanged. */
bool url_parse(const char *text, struct url *out_url);
/* Accepts a zeroed struct. */
void url_deinit(struct url *url);
