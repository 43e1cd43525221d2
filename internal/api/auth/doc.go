// Package auth authenticates clients: an [Authenticator] knows the users of the cluster map, checks passwords, and
// delays those who guess them.
//
// The answer to a guess is delayed. The delay grows with the number of guesses that came from one address for one
// user, and affects only these attempts: other clients are answered at once, and so is the right password from the
// same address, unless maxDelayed guesses are being delayed already. A repeated wrong password is no guess, so workers
// that retry an outdated one do not lock out the clients that share their address.
//
// The package also changes the cluster's users, and refuses a change after which nobody could change them again.
//
// It leaves to others: what users may do (access), and remembering which connection or browser has signed in (server,
// admin).
//
// # Concurrency
//
// Any goroutine may use an Authenticator. [Authenticator.SignIn] blocks while the answer to a wrong password is
// delayed, and [Authenticator.Change] until the cluster has changed its users.
package auth
