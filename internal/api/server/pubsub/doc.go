// Package pubsub sends a connection the messages that are not replies: those of pub/sub, the invalidations of CLIENT
// TRACKING, and the lines of MONITOR. They share one queue with the replies, which keeps them in order. The
// [Budget] of the node bounds the memory of all queued messages.
//
// # Concurrency
//
// A Client belongs to the goroutine of its connection. Others may call Tracking, Monitoring, Subscriptions, Subscribed,
// Queued and UserDeleted. Publishers add to the queue under its lock, and one goroutine for each active Client writes
// the queue until Close. A Port has one goroutine for each other node to which its clients redirect invalidations.
package pubsub
