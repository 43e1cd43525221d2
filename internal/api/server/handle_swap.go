package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

var errSwapSpread = katakv.Errorf(katakv.CodeUnsupported, "SWAPDB takes the databases 1 to 15: "+
	"database 0 is spread over all nodes, unless plain-database-0=single is set")

// swapDatabases is SWAPDB index1 index2.
func (r *request) swapDatabases() {
	switch first, second, err := r.parseSwap(); {
	case r.Failed(err):
	case first == second:
		r.OK()
	default:
		r.runAcrossDatabases(keyspace.SwapDatabases(first, second))
	}
}

// parseSwap returns the numbers that operations use for the two databases.
func (r *request) parseSwap() (first, second uint8, err *katakv.Error) {
	a, errFirst := command.ParseDatabase(r.Args[1])
	b, errSecond := command.ParseDatabase(r.Args[2])
	first, second = r.internalDatabase(uint8(a)), r.internalDatabase(uint8(b))
	switch {
	case r.server.clustered():
		err = katakv.Errorf(katakv.CodeInvalid, "SWAPDB is not allowed in cluster mode")
	case errFirst != nil:
		err = katakv.Errorf(katakv.CodeInvalid, "invalid first DB index")
	case errSecond != nil:
		err = katakv.Errorf(katakv.CodeInvalid, "invalid second DB index")
	case !command.DatabaseExists(a) || !command.DatabaseExists(b):
		err = command.ErrNoDatabase
	case !r.writesAnywhere(r.Topology):
		err = errOneDatabase
	case first != second && min(first, second) == 0:
		err = errSwapSpread
	}
	return first, second, err
}
