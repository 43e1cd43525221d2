package scripting

import (
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Replicated is what a script needs to know about the cluster of a [command.Tx].
type Replicated interface {
	// IsStandby reports whether the cluster follows a primary cluster.
	IsStandby() bool
	// LimitsResultDepth reports whether the cluster is below [feature.DeepScriptResults].
	LimitsResultDepth() bool
}

// info answers INFO in a script with redis_version and role, by which scripts choose their commands. All other fields
// describe one node, and a script may run on any. So other sections are rejected, rather than left empty.
func (r *scriptRun) info(args [][]byte) command.Reply {
	hasRole := !runsBelow(r.tx, trialWithRole)
	server, replication := len(args) == 1, len(args) == 1
	for _, name := range args[1:] {
		switch strings.ToLower(string(name)) {
		case "server":
			server = true
		case "replication":
			replication = true
		case "default", "all", "everything":
			server, replication = true, true
		default:
			if hasRole {
				return command.ErrorReply(katakv.Errorf(katakv.CodeUnsupported,
					"INFO in a script has only the sections server and replication: send INFO %s outside the script",
					syntax.Printable(name)))
			}
		}
	}
	var sections []string
	if server {
		sections = append(sections, "# Server\r\nredis_version:"+lualib.RedisVersion+"\r\n")
	}
	if replication && hasRole {
		sections = append(sections, "# Replication\r\nrole:"+r.role()+"\r\n")
	}
	return command.BulkReply([]byte(strings.Join(sections, "\r\n")))
}

// lastSave rejects LASTSAVE in a script. Snapshots belong to a node, and a script may run on any.
func (r *scriptRun) lastSave([][]byte) command.Reply {
	if runsBelow(r.tx, feature.NoScriptLastSave) {
		return command.IntReply(r.tx.Present() / 1000)
	}
	return command.ErrorReply(katakv.Errorf(katakv.CodeUnsupported,
		"LASTSAVE is not supported in a script: send it outside the script, or use TIME"))
}

// role returns the field role of INFO.
func (r *scriptRun) role() string {
	tx, ok := r.tx.(Replicated)
	if ok && tx.IsStandby() {
		return "slave"
	}
	return "master"
}
