// Package account divides a node's memory for requests and jobs. Whoever is about to hold memory first reserves it:
//
//	r := a.Input.Reserve()
//	defer r.Release()
//	err := r.Resize(ctx, bytes, patience)
//
// An [Account] has a total, and one [Budget] for each use. A reservation counts toward both. So no use can starve the
// others, and all together stay within the total.
//
// # Fairness
//
// Waiting is first come, first served, and a reservation that grows again keeps its place. For input, operations and
// searches, that order holds among requests of similar size.
//
// Each budget has three lanes, and a reservation is in one of them:
//
//	small      an eighth of the limit, in addition, for reservations of up to 1/128 of it. They wait behind no large one
//	large      the limit
//	oversize   one reservation of any size within the total, if the budget allows that
//
// The oversize lane runs a request that exceeds the limit. It also prevents a deadlock among requests that grow: when
// each holds a part of its command and waits for more, the first one continues there.
//
// # Limits that follow the load
//
// If connections take much of the total, only some of them are busy at a time: see [Turn]. Memory that was measured,
// and that no reservation explains, is withheld from the large lanes: see [Account.Observe].
//
// # Concurrency
//
// All methods of an Account and its budgets may be called from any goroutine. A [Reservation] is used by one at a time.
// Only methods that take a context block, and no lock is taken unless a reservation waits. Account.mu is a leaf lock.
package account
