package importer

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/client"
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
var replicationCommands = []string{"psync", "replconf", "sync"}

// addCommands adds the missing commands from one server's INFO commandstats, whose lines are like
// cmdstat_config|get:calls=2,usec=40.
func (s *Survey) addCommands(ctx context.Context, conn *client.Conn) error {
	reply, err := conn.Do(ctx, "INFO", "commandstats")
	if _, refused := errors.AsType[*client.ReplyError](err); err != nil && !refused {
		return err
	}
	s.CommandsUnknown = s.CommandsUnknown || err != nil || !strings.Contains(reply.Text(), "cmdstat_")
	for field, value := range parseInfo(reply.Text()) {
		name, ok := strings.CutPrefix(field, "cmdstat_")
		count, _, _ := strings.Cut(strings.TrimPrefix(value, "calls="), ",")
		calls, _ := strconv.ParseInt(count, 10, 64)
		reason, lacks := command.Lacks(name)
		if !ok || !lacks || calls == 0 || slices.Contains(replicationCommands, name) {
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
