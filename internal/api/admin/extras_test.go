package admin_test

import (
	"bytes"
	"context"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// scripted is a cluster with loaded scripts.
type scripted struct {
	*fakeBackend
	scripts map[string][]byte
}

func (s scripted) Run(ctx context.Context, batch router.Batch) {
	for i := range batch.Calls {
		call := &batch.Calls[i]
		switch args := call.Operation.Args; call.Operation.Spec.Name {
		case "changemap":
			change, err := placement.DecodeChange(args[1])
			if err == nil && change.RaiseFeatureLevel == nil { // a barrier succeeds
				err = s.Change(ctx, change)
			}
			if err != nil {
				call.Reply = command.ErrorReply(katakv.Errorf(katakv.CodeInvalid, "%v", err))
			}
		case "scan":
			keys := command.Reply{Kind: command.ReplyArray}
			for hash := range s.scripts {
				keys.Array = append(keys.Array, command.BulkReply([]byte(hash)))
			}
			call.Reply = command.Reply{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply([]byte("0")), keys}}
		case "get":
			call.Reply = command.BulkReply(s.scripts[string(args[1])])
		case "set":
			s.scripts[string(args[1])] = args[2]
		}
	}
}

// as returns a context for requests of a user of [guarded].
func as(t *testing.T, name string) context.Context {
	return adminapi.WithClientOptions(t.Context(), adminapi.ClientOptions{User: name, Password: "right"})
}

// Users and scripts come back in a cluster without users of its own. Another one keeps its users, and who may not see or
// change them is told so.
func TestExtras(t *testing.T) {
	source := "return 1"
	old := scripted{&fakeBackend{clusterMap: guarded(t)}, map[string][]byte{lualib.Hash([]byte(source)): []byte(source)}}
	from := adminapi.BackupClient{Address: serve(t, old), Timeout: time.Minute}
	extras, err := from.Extras(as(t, "keeper"))
	if err != nil || len(extras.Users) != 0 || len(extras.Scripts) != 1 || len(extras.LeftOut) != 1 || !strings.Contains(extras.LeftOut[0], "acl|list") {
		t.Errorf("who may not see users gets %+v, %v", extras, err)
	}
	if extras, err = from.Extras(as(t, "admin")); err != nil || len(extras.Users) != 8 || len(extras.LeftOut) != 0 {
		t.Fatalf("got %+v, %v", extras, err)
	}

	m := testMap(t)
	m.FeatureLevel = katakv.MaxFeatureLevel
	for i := range m.Nodes {
		m.Nodes[i].FeatureLevel = katakv.MaxFeatureLevel
	}
	empty := scripted{&fakeBackend{clusterMap: m}, map[string][]byte{}}
	into := adminapi.BackupClient{Address: serve(t, empty), Timeout: time.Minute}
	for _, ctx := range []context.Context{t.Context(), as(t, "admin")} { // the second time as after a lost answer
		written, err := into.WriteExtras(ctx, extras)
		if err != nil || !reflect.DeepEqual(written, backup.ExtrasWritten{Users: 8, Scripts: 1}) {
			t.Errorf("got %+v, %v", written, err)
		}
	}
	if len(empty.clusterMap.Users) != 8 || !reflect.DeepEqual(empty.scripts, old.scripts) {
		t.Errorf("the cluster has %d users and the scripts %q", len(empty.clusterMap.Users), empty.scripts)
	}

	extras.Users = extras.Users[:1]
	written, err := into.WriteExtras(as(t, "admin"), extras)
	if err != nil || written.Users != 0 || !reflect.DeepEqual(written.LeftOut, []string{"users: the cluster already has users, which were kept"}) || len(empty.clusterMap.Users) != 8 {
		t.Errorf("a cluster with other users: got %+v, %v", written, err)
	}
}

func TestIndexesOfOtherDatabasesNeedSelect(t *testing.T) {
	m := guarded(t)
	m.User("reader").Rules = [][]byte{[]byte("~* +restore +ft.create")}
	into := adminapi.BackupClient{Address: serve(t, &fakeBackend{clusterMap: m}), Timeout: time.Minute}
	for database, want := range map[uint8]int{0: 1, 1: 0} {
		written, err := into.WriteExtras(as(t, "reader"), &backup.Extras{Indexes: []definitions.Exported{{Database: database}}})
		if err != nil || written.Indexes != want || len(written.LeftOut) != 1-want {
			t.Errorf("database %d: got %+v, %v", database, written, err)
		}
	}
}

// A backup holds the functions even if there are too many scripts for it.
func TestExtrasWithManyScripts(t *testing.T) {
	m := testMap(t)
	m.FeatureLevel = katakv.MaxFeatureLevel
	libraries := []byte("libraries")
	cluster := scripted{&fakeBackend{clusterMap: m}, map[string][]byte{
		string(scripting.LibrariesKey): libraries, "large": make([]byte, backup.MaxScriptsBytes+1),
	}}
	from := adminapi.BackupClient{Address: serve(t, cluster), Timeout: time.Minute}
	extras, err := from.Extras(t.Context())
	if err != nil || !bytes.Equal(extras.Functions, libraries) || len(extras.Scripts) > 0 || len(extras.LeftOut) != 1 {
		t.Errorf("got functions %q, %d scripts, left out %q, %v", extras.Functions, len(extras.Scripts), extras.LeftOut, err)
	}
}
