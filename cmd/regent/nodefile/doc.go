// Package nodefile lets client commands find the nodes that run on this machine as the same user.
//
// Each running node has one small file, with its name and the URL of its client port. The file
// contains no secret. It is in $XDG_RUNTIME_DIR/regent or, if that variable is not set, in
// regent-UID in the directory for temporary files. [List] reads both directories, because a service
// and a login shell often have different environments.
//
// The directory must belong to the user and have mode 0700. Otherwise the package returns an error
// and doesn't use it, because another user could have made it. The file of an ended process is
// ignored and removed.
package nodefile
