package catalog

import (
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

// The commands that work on two databases.
var _ = serverCommands.Add(&command.Spec{
	Name: "move", Syntax: "key db", Arity: 3, Flags: command.SpecWrite | command.SpecFast, Group: command.GroupKeyspace,
	Since: "1.0.0", FeatureLevel: feature.Level10, FirstKey: 1, LastKey: 1, Step: 1,
	Complexity: "O(N) for a value of N bytes",
	Summary:    "Moves a key to another database, unless it exists there",
}, &command.Spec{
	Name: "swapdb", Syntax: "index1 index2", Arity: 3, Flags: command.SpecWrite | command.SpecFast,
	Since: "4.0.0", FeatureLevel: feature.Level10, Complexity: "O(N) for N bytes in both databases",
	Summary: "Exchanges the keys of two databases from 1 to 15",
})
