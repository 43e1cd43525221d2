// Package reconfig decides which users and cluster-wide directives a starting member applies to its cluster.
//
// Each member has its own copy of the configuration, which may be outdated. So a member applies only the items that
// have changed since its own last start, which it learns from a [Record]. An item is one directive, the passwords of
// one user, or the permissions of one user: editing one never brings back an old value of another.
//
// The caller commits the [Decision], and stores the new record only afterwards.
//
// # Concurrency
//
// The functions have no state or side effects.
package reconfig
