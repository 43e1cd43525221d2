package bulkload

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

const (
	// DefaultConnections keeps three nodes on one machine busy: with DefaultPipeline, 2,048 records are in flight.
	DefaultConnections = 8
	// DefaultPipeline fills one read buffer of the server, if records have 256 bytes each. Larger ones are limited by
	// maxBatchBytes.
	DefaultPipeline = 256

	// DefaultGiveUpAfter is longer than any failover, and than the restart of a node that has much of its log to
	// replay.
	DefaultGiveUpAfter = time.Minute

	// MaxLineBytes bounds a line, whose text becomes the value.
	MaxLineBytes = katakv.MaxValueBytes
	// maxListedBytes bounds a line of a listing. Each byte of key and value may take six there, as in \u0000.
	maxListedBytes = 6*(katakv.MaxValueBytes+katakv.MaxKeyBytes) + 1<<10

	// maxConnections and maxPipeline keep a mistyped flag from overloading the machine.
	maxConnections = 1024
	maxPipeline    = 4096

	// maxBatchBytes limits a batch to about what the buffers of two sockets hold, so that neither side has to wait
	// until the other reads.
	maxBatchBytes = 128 << 10
)

// Config configures [Write] and [Verify]. Zero values of numbers and times mean the defaults.
type Config struct {
	// Addrs are the plain ports of nodes. Write uses all of them, and continues with the others if one fails. Verify
	// reads every record through each of them.
	Addrs []string
	// Key names the field whose value becomes the key: its text, or a number as it is written. Prefix is put before it.
	// Listings need no Key: see the package comment.
	Key    string
	Prefix string
	// Hash stores each record as a hash instead of a string, and Document as a JSON document.
	Hash, Document bool
	// Encoding is the name that was passed to [Text], and Converted what it has reported.
	Encoding  string
	Converted bool
	CSV       CSV

	Connections int
	// Pipeline is how many records a connection has in flight.
	Pipeline int
	// SkipBad counts lines that are no records and continues, instead of ending the run.
	SkipBad bool
	// Timeout limits the wait for one answer.
	Timeout time.Duration
	// Database is the database to write to, 0 to 15.
	Database int
	// Access has the settings for TLS and the user. Its other fields are ignored.
	Access client.Options
	// GiveUpAfter ends the run after that time without any success.
	GiveUpAfter time.Duration

	// From is the position at which an earlier run ended. Everything before it is skipped.
	From Position

	// OnProgress, if not nil, is called every ProgressInterval and once at the end, also after an error.
	OnProgress       func(Progress)
	ProgressInterval time.Duration
}

// Position is a place between two lines of the stream.
type Position struct {
	Bytes int64 `json:"bytes"`
	Lines int64 `json:"lines"`
}

// Progress counts what this run has done. Only its Position includes earlier runs.
type Progress struct {
	Position
	// Records counts records that were acknowledged (Write), or compared at every address (Verify).
	Records int64 `json:"records"`
	// Bad counts lines that were skipped.
	Bad int64 `json:"bad"`
	// Duplicates counts records whose key has occurred before in this run.
	Duplicates int64 `json:"duplicates"`
	// Retries counts how often records were sent again.
	Retries int64 `json:"retries"`
	// Problem is the reason of the last retry.
	Problem string `json:"-"`
	// Notes are the first ones of each kind.
	Notes []Note `json:"notes,omitempty"`
	// Complete is set once the run has succeeded. Position may be short of the input's size even then, because it
	// excludes a byte-order mark and trailing empty rows.
	Complete bool `json:"-"`
}

// LineError reports a line that is no record, or whose record the servers refuse.
type LineError struct {
	Line int64 // from 1
	Err  error
}

// Error returns the cause with the line's number.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

// withDefaults returns c with its zero values replaced, or an error if a value is invalid.
func (c Config) withDefaults() (Config, error) {
	if c.Connections == 0 {
		c.Connections = DefaultConnections
	}
	if c.Pipeline == 0 {
		c.Pipeline = DefaultPipeline
	}
	if c.Timeout == 0 {
		c.Timeout = client.DefaultTimeout
	}
	if c.GiveUpAfter == 0 {
		c.GiveUpAfter = DefaultGiveUpAfter
	}
	if c.ProgressInterval == 0 {
		c.ProgressInterval = time.Second
	}
	switch {
	case len(c.Addrs) == 0:
		return c, errors.New("no node address was given")
	case c.Connections < 1 || c.Connections > maxConnections:
		return c, fmt.Errorf("%d connections: choose 1 to %d", c.Connections, maxConnections)
	case c.Pipeline < 1 || c.Pipeline > maxPipeline:
		return c, fmt.Errorf("invalid pipeline depth %d: choose 1 to %d", c.Pipeline, maxPipeline)
	case c.Timeout < 0 || c.GiveUpAfter < 0 || c.ProgressInterval < 0:
		return c, errors.New("durations cannot be negative")
	case len(c.CSV.Delimiter) > 1 || strings.ContainsAny(c.CSV.Delimiter, "\"\r\n"):
		return c, fmt.Errorf("invalid --delimiter %q: use 'tab', or one ASCII character other than a quote or line "+
			"break", c.CSV.Delimiter)
	case c.Hash && c.Document:
		return c, errors.New("--hash and --document cannot be combined")
	case c.CSV.HeaderLine < 0:
		return c, errors.New("invalid --header-line: lines are numbered from 1")
	case c.From.Bytes < 0 || c.From.Lines < 0:
		return c, errors.New("the position to continue from is negative")
	}
	return c, nil
}
