/* One seed of sim_hosts: the machines, and the steps that the operator can take.
 *
 * A machine stands for one set of volumes. A host "starts without its volumes" when an empty
 * machine takes its name, and so has a new IP address, as a container would. */
#pragma once
#include "cluster/host_list.h"
#include "sim_admin_call.h"
#include "sim_story.h"

enum { MEMBERS_MAX = 7, MACHINES_MAX = 32, KEYS = 6, VOTERS_MAX = 256, UNKNOWN_MAX = 32 };
enum { NAME_BYTES = 8, MACHINE_DRIVES_MAX = 3, BAYS_MAX = sizeof drives / sizeof drives[0] };

struct machine {
    struct host *host;
    char name[NAME_BYTES];                       /* under which it starts */
    const char *directories[MACHINE_DRIVES_MAX]; /* in its settings */
    const char *arguments[MACHINE_DRIVES_MAX];   /* those with which the process began */
    uint32_t drive_count;
    uint32_t bay_count;               /* so many of `drives` have been used */
    const char *new_drives[BAYS_MAX]; /* mounted since its last start; others are NULL */
    uint32_t pulled_count;            /* of drives */
    char error[512];                  /* the last that it logged */
    struct host_list list;
    struct node_cluster_options cluster;
    bool accepts_loss;
    bool is_drill;                  /* its list names only the other copies of the drill */
    bool is_exempt;                 /* its votes are not checked */
    uint64_t responses[VOTERS_MAX]; /* of each of run.voters, that these volumes have seen */
};

/* A Raft replica or an acceptor. */
struct voter {
    uint64_t id;
    uint64_t responses;
};

/* A content is the seed of its bytes; 0: no object. */
struct key {
    uint64_t content;
    uint64_t unknown[UNKNOWN_MAX]; /* of failed writes, which may still take effect */
    uint32_t unknown_count;
};

struct run {
    struct world world;
    struct machine machines[MACHINES_MAX];
    uint32_t machine_count;
    struct machine *members[MEMBERS_MAX]; /* the volumes that production is meant to run on */
    uint32_t member_count;
    bool guards_members;   /* they run and reach each other, so nobody may displace one */
    bool forbids_emptying; /* the operator has made no mistake, so all members hold needed data */
    struct voter voters[VOTERS_MAX];
    uint32_t voter_count;
    struct key keys[KEYS];
    uint64_t content_count;
};

/* Start a cluster. End it with run_free. */
struct run *run_new(uint64_t seed, bool may_be_uneven);
void run_free(struct run *run);
/* Uniform in [0, bound). */
uint32_t run_draw(struct run *run, uint32_t bound);
/* Abort with the seed and the step. */
_Noreturn void run_fail(const struct run *run, const char *what, const struct machine *machine);
/* The one whose fiber runs, or NULL. */
struct machine *run_current_machine(struct run *run);
/* Let time pass under the oracle. */
void run_pass(struct run *run, uint32_t ms);
/* Cut the links between two machines in both directions. */
void run_cut(struct machine *a, struct machine *b);
/* Restore all links. */
void run_heal(struct run *run);

/* With empty volumes, as many as a member of that name has. `name` NULL: an unused one. */
struct machine *machine_new(struct run *run, const char *name);
/* Before its first start. */
void machine_set_drive_count(struct machine *machine, uint32_t count);
/* With a snapshot of the volumes of `original`, which may be running. */
struct machine *machine_copy(struct run *run, const struct machine *original, const char *name);
/* Whether its name resolves to it. */
void machine_set_resolvable(struct machine *machine, bool is_resolvable);
/* Take the name and start the server. */
void machine_start(struct machine *machine);
/* Stop the server, cut its power, or draw one of the two. Each releases the name. */
void machine_stop(struct run *run, struct machine *machine);
void machine_crash(struct machine *machine);
void machine_end(struct run *run, struct machine *machine);
/* Unmount a drive, whose files stay open, or mount an empty one. */
void machine_pull_drive(struct machine *machine, const char *directory);
void machine_insert_drive(struct machine *machine, const char *directory);
/* Mount the drive that was pulled last. */
void machine_return_drive(struct machine *machine, const char *directory);
/* Of a stopped machine: leave the drives that it got while it ran as release 0.13.0 did. That wrote
 * some of the host's files only at a start, and the others only when they changed. */
void machine_strip_new_drives(struct machine *machine, bool have_changed);
bool machine_has_superblock(struct machine *machine, uint32_t index);
/* Its status is 0 if the server does not serve. */
struct admin_response machine_admin(struct machine *machine, const char *method,
                                    const char *target);
