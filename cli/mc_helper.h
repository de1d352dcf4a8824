/* `shale __mc`: the cryptography of the script deploy/minio/mc. It is not a public interface.
 *
 *     sign REGION METHOD HOST TARGET PAYLOAD_HASH [HEADER...]   prints the request's headers
 *     encrypt, decrypt                                          filter a body of the admin protocol
 *
 * The credentials are in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, which keeps them
 * out of the process list. */
#pragma once

/* Returns the exit status. */
int mc_helper_main(int argc, char **argv);
