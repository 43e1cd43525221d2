package importer

import (
	"context"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command"
)

// MissingCommand is a command that the source has executed and KataKV lacks.
type MissingCommand struct {
	Name string `json:"name"` // such as "JSON.GET" or "CONFIG REWRITE"
	// Calls are counted since the source's start or its last CONFIG RESETSTAT.
	Calls  int64  `json:"calls"`
	Reason string `json:"reason"`
}

// replicationCommands are sent by replicas and by imports, not by applications.
var replicationCommands = []string{"psync", "replconf", "sync", "ft.aliaslist", "ft.syndump"}

// addCommands finds the commands that one source server has executed and KataKV lacks, from INFO commandstats, and
// merges them into the sorted MissingCommands. They warn the user of applications that would break after the cutover.
// If the server hides its statistics, CommandsUnknown is set instead.
func (s *Survey) addCommands(ctx context.Context, conn *remote.Conn) error {
	reply, err := conn.Do(ctx, "INFO", "commandstats")
	if err != nil && !remote.IsReply(err) {
		return err
	}
	s.CommandsUnknown = s.CommandsUnknown || err != nil || !strings.Contains(reply.Text(), "cmdstat_")
	stats := remote.ParseInfo(reply.Text())
	for field := range stats {
		name, ok := strings.CutPrefix(field, "cmdstat_")
		calls := stats.Calls(name)
		reason, lacks := command.Lacks(name)
		if !ok || !lacks || calls == 0 || slices.Contains(replicationCommands, strings.ToLower(name)) {
			continue
		}
		name = strings.ToUpper(strings.ReplaceAll(name, "|", " "))
		at, found := slices.BinarySearchFunc(s.MissingCommands, name, func(c MissingCommand, name string) int {
			return strings.Compare(c.Name, name)
		})
		if !found {
			s.MissingCommands = slices.Insert(s.MissingCommands, at, MissingCommand{Name: name, Reason: reason})
		}
		s.MissingCommands[at].Calls += calls
	}
	return nil
}
