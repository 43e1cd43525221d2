package cdc

import "github.com/katakv/katakv/internal/store/command"

// Commands are the rows of this package.
var Commands command.Family

// Shard is what these commands need of a [command.Tx], beyond its own methods.
type Shard interface {
	// Changes returns a page of the shard's history of changes.
	Changes(q Query) command.Reply
}
