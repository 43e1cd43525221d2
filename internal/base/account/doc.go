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
// searches, that order holds among requests of similar size: each magnitude gets an equal share, so none waits behind a
// long queue of much larger ones, and a magnitude pays for growth in its next wait. Every 5 s the first of each
// magnitude moves to the front, so slow small requests cannot hold up a large one either. A few KiB need no
// reservation.
//
// Each budget has three lanes, and a reservation is in one of them:
//
//	small      an eighth of the limit, in addition, for reservations of up to 1/128 of it. They wait behind no large one
//	large      the limit
//	oversize   one reservation of any size within the total, if the budget allows that
//
// The oversize lane runs a request that exceeds the limit. It also prevents a deadlock among requests that grow: when
// each holds a part of its command and waits for more, the first one continues there. The budgets that finish a request
// may exceed a full total for the same reason.
//
// # Limits that follow the load
//
// If connections take much of the total, only some of them are busy at a time: see [Turn]. After each garbage
// collection, the node compares its live data with the reservations: see [Account.Observe]. The difference, and a sixth
// of the total for bursts, is withheld from the large lanes, down to one reservation in each budget. So unreserved
// memory slows requests down. docs/decisions/0104-memory-account.md lists who reserves what.
//
// # Concurrency
//
// All methods of an Account and its budgets may be called from any goroutine. A [Reservation] is used by one at a time.
// Only methods that take a context block, and no lock is taken unless a reservation waits. Account.mu is a leaf lock.
package account
