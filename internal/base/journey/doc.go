// Package journey traces one request: which node did what with it, and when.
//
// A [Journey] belongs to the router of the node that received the request from the client. Work that others do for it
// is recorded in a [Leg]. A core of the same node adds steps to the leg by its own clock. Another node sends a [Report]
// with its answer. Both are then joined to the journey, whose times count from when the request was received.
//
// Clocks of different nodes are never compared. The steps of another node lie between two times that this node has
// measured: when it forwarded the request, and when it got the answer. They are put in the middle, and [Step.Margin]
// says by how much their times may be wrong.
//
// Followers report no steps, because their reports would travel with every append. The leader records when each one's
// disk had the entry.
//
// Most requests are not traced. Then *Journey and *Leg are nil, and all methods do nothing.
//
// # Concurrency
//
// A Journey is plain data of the goroutine that handles the request. A Leg belongs to the core from the submission of
// the request to its completion; the reference to its journey never changes.
package journey
