/* Replicas whose disk is full, in a group that spans hosts. A leader accepts writes only while its
 * own log and store have space, so it passes the leadership to a host that has some. Each host
 * reports whether its replicas are full in its heartbeat (group_hosts.h). A leader also refuses
 * what too few followers could store, because it would never commit (I113). */
#pragma once
#include "group_core.h"

/* Of a replica on any host. SPACE_FOR_ALL if it is offline or unknown. */
enum replica_space group_replica_space(const struct meta_group *group, uint64_t replica);

enum admission {
    ADMISSION_ACCEPT,
    ADMISSION_WAIT,      /* space is on its way */
    ADMISSION_ELSEWHERE, /* refuse it, unless a voter with more space takes over */
    ADMISSION_REFUSE,    /* too few followers could store it */
};
enum admission group_admit(const struct meta_server *leader, struct slice command);
/* As a leader, the replica would have the space for the command. */
bool group_has_room(const struct meta_server *server, struct slice command);
/* Count the refusal and return ERR_NO_SPACE. */
enum err group_refuse_for_space(struct meta_group *group, struct slice command);

/* Update `quorum_space` of the leader's group. */
void group_assess_quorum_space(const struct meta_server *leader);

/* Its log and its store accept a command that frees nothing. */
bool group_replica_has_space(const struct meta_server *server);

/* It has no space, or its drive has reached its reserve while the host has a better one. */
bool group_replica_is_full(const struct meta_group *group, const struct meta_server *server);

/* Start a leadership transfer to a voter on another host that has space. False: there is none.
 * True: proposals should wait for the next leader. */
bool group_transfer_to_host_with_space(struct meta_server *leader);

/* Whether `command` may be appended now. Only a Split is ever refused: ERR_NO_SPACE if a voter
 * could not create the child, ERR_UNSUPPORTED if the group has no drives. */
enum err group_split_admit(const struct meta_server *leader, struct slice command);
/* The voter is on another host that is online, has space, and keeps up. */
bool group_is_remote_with_space(const struct meta_server *leader, uint64_t voter);
