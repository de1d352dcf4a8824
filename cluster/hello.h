/* What two hosts say of themselves before anything else, and whether one lets the other in.
 * Pure. */
#pragma once
#include "cluster/members.h"

enum { HELLO_PROOF_BYTES = 32, HELLO_INCARNATION_BYTES_MAX = 1024 };

struct hello {
    uint8_t cluster_id[CLUSTER_ID_BYTES]; /* zeros: none yet */
    uint64_t node_id;                     /* 0: none yet */
    uint64_t life;                        /* random, another one at each start */
    uint64_t starts;                      /* counted on its drives */
    /* Of the metadata, encoded; borrowed. Empty: never recovered, and the hello has version 1. */
    struct slice incarnation;
    uint8_t proof[HELLO_PROOF_BYTES]; /* by the secret, for its key */
};
void hello_walk(struct codec *codec, struct hello *hello);
/* Fill the proof. `key`: the public one that the connection proves. */
void hello_prove(struct hello *hello, struct slice secret, const uint8_t key[HOST_KEY_BYTES]);

/* OK, or why not, for the people of both hosts. `own`: this one's; `members`: as it knows them.
 * *out_member: of the same cluster. */
enum err hello_judge(const struct hello *own, const struct members *members, struct slice secret,
                     const struct hello *hello, const uint8_t key[HOST_KEY_BYTES], bool *out_member,
                     struct bytes *out_reason);
/* The part of it that refuses drives that have missed the start recorded in `known`. */
enum err hello_judge_start(const struct member *known, const struct hello *hello,
                           struct bytes *out_reason);

/* The beginning of that refusal. Part of the protocol: the refused process recognizes its life. */
#define HELLO_OUTDATED_REFUSAL "process %016" PRIx64 " runs on outdated copies"
/* Part of the protocol: the refused host recognizes it, and hands in its new entry. */
#define HELLO_KEY_REFUSAL "the host's key has changed"
