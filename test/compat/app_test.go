package compat

import "time"

// app is typical work with Redis. Each client does it in the way its own documentation shows; typicalWork says what must come of it.
type app interface {
	// Save and Load are a store for sessions, which live for a while after they were last used. Load returns nil for none.
	Save(key string, data []byte, lifetime time.Duration) error
	Load(key string, lifetime time.Duration) ([]byte, error)

	// Fetch is a cache: it returns what is there, or else stores what was computed.
	Fetch(key string, lifetime time.Duration, computed []byte) ([]byte, error)

	// Lock returns a token, or nil if somebody else has the lock. Unlock deletes it only if the token is still there.
	Lock(key string, lifetime time.Duration) (token []byte, err error)
	Unlock(key string, token []byte) (bool, error)

	// Allow is a rate limiter: it says yes as many times in each window.
	Allow(key string, limit int, window time.Duration) (bool, error)

	// Count adds one to each of several counters, in one pipeline, and returns them.
	Count(keys ...string) ([]int, error)

	// Find returns all keys that begin so.
	Find(prefix string) ([]string, error)

	Close() error
}

// setup says how to connect.
type setup struct {
	Name     string   `json:"name"`    // of the connection, for CLIENT LIST
	Cluster  bool     `json:"cluster"` // to a cluster of the nodes, or to the first one alone
	Nodes    []string `json:"nodes"`
	Database int      `json:"database"`
	Protocol int      `json:"protocol"` // 2 or 3
	Replicas bool     `json:"replicas"` // reads may go to replicas
	CA       string   `json:"ca"`       // file with the certificates of the authority; empty without TLS
	Password string   `json:"password"`

	Sentinel    bool `json:"sentinel"`    // the nodes are sentinels
	DetectHangs bool `json:"detectHangs"` // adds the timeouts that docs/guides/high-availability.md recommends
}
