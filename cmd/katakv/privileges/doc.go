// Package privileges turns a server that a container has started as root into an unprivileged one.
//
// The server becomes user [ID], as in the official Redis images, with the [Group] of the image that it replaces. That
// user gets the data directory, Redis's directory and Redis's data files. Other files there stay as they are.
//
// Compose files often leave root only some of its capabilities:
//
//   - Without SETUID or SETGID, the process stays root, as Redis does.
//   - Without CHOWN, the user creates the data directory after the drop, so its parent must be writable.
//   - Without DAC_OVERRIDE, root cannot read the user's files, so the drop must come first: see [Early].
//
// # Concurrency
//
// [Drop] changes all threads of the process, and possibly its working directory. Call it before other goroutines use
// files.
package privileges

// ID is the user of the server, and its default group. The official Redis and Valkey images use the same user.
const ID = 999
