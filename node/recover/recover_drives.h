/* The parts of `shale recover` that work on the drives of one host, whether a server runs there or
 * not. Each sets the response's `problem` if it has more to say than the error. */
#pragma once
#include "node/recover.h"
#include "node/restore.h"
#include "recover_message.h"

/* Add the catalog, the register, the seal key, and the root's replicas that are not among the
 * sources yet. With `has_server`, such a replica with an intact log has failed to open. */
enum err recover_drives_survey(struct io *io, const struct recover_drives *drives,
                               const struct recover_request *request, bool has_server,
                               struct recover_response *response);

/* RECOVER_LIST_RUNS and RECOVER_READ_RUN. */
enum err recover_drives_read_logs(struct io *io, const struct recover_drives *drives,
                                  const struct recover_request *request,
                                  struct recover_response *response);

/* For restore_open; borrows all three. Wipe it with restore_options_deinit. */
struct restore_options recover_drives_restore_options(const struct recover_drives *drives,
                                                      const struct recover_request *request,
                                                      struct recover_response *response);
/* RECOVER_READ_BACKUP and RECOVER_SEAL_KEY. */
enum err recover_drives_read_backup(struct io *io, const struct recover_drives *drives,
                                    const struct recover_request *request,
                                    struct recover_response *response);
/* RECOVER_INSTALL, while no server runs. May be repeated after a crash. */
enum err recover_drives_install(struct io *io, const struct recover_drives *drives,
                                const struct recover_request *request,
                                struct recover_response *response);
