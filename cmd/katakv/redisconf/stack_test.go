package redisconf

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// stackService is a container whose root is a directory of the test. $ stands for that directory.
type stackService struct {
	command          string
	files, variables map[string]string
	// ownData are the directories with KataKV's data.
	ownData []string
}

// load returns a summary of the configuration and its warnings, or the error.
func (s stackService) load(t *testing.T) string {
	t.Helper()
	files := map[string]string{"data/.keep": "", "other/.keep": ""}
	maps.Copy(files, s.files)
	root := inDirectory(t, files)
	t.Chdir("data")
	expand := func(text string) string { return strings.ReplaceAll(text, "$", root) }
	words := strings.Split(expand(s.command), ",")
	c, err := Load(words[1:], nil, Environment{Stack: &Stack{
		IsLauncher: words[0] == "redis-stack-server", root: root,
		Getenv:  func(name string) string { return expand(s.variables[name]) },
		HasData: func(dir string) bool { return slices.Contains(s.ownData, strings.TrimPrefix(dir, root)) },
	}})
	if err != nil {
		return strings.ReplaceAll("error: "+err.Error(), root, "")
	}
	summary := fmt.Sprintf("password=%s; users=%d; renames=%v; port=%d; dir=%s; aof=%v; save=%v; maxmemory=%d; "+
		"protected=%v; daemon=%v; dialect=%s; warnings=%d; %s",
		c.Accounts.Password, len(c.Accounts.lines), !c.Renames.Empty(), c.Port, c.Dir, c.AppendOnly, c.SavePoints,
		c.MaxMemory.MaxBytes>>20, c.ProtectedMode, c.Daemonize, c.parameterValues()["search-default-dialect"],
		len(c.Warnings), strings.Join(c.Warnings, "\n"))
	return strings.ReplaceAll(summary, root, "")
}

func TestServicesOfRedisStack(t *testing.T) {
	type texts = map[string]string
	withAOF := texts{"data/dump.rdb": "x", "data/appendonly.aof": "x"}
	const access = "--port 7000 --requirepass secret --user app on >x --rename-command config c --save 60 1"
	for _, test := range []struct {
		name    string
		service stackService
		want    []string
	}{
		{"nothing", stackService{}, []string{"dir=/data;", "protected=true;", "warnings=0;"}},
		{
			"file",
			stackService{files: texts{"redis-stack.conf": "requirepass secret\nappendonly yes"}},
			[]string{"password=secret;", "aof=true;", "dir=/data;", "protected=false;", "warnings=0;"},
		},
		{
			"the entrypoint overrides the file",
			stackService{files: texts{"redis-stack.conf": "dir /\nprotected-mode yes\ndaemonize yes"}},
			[]string{"dir=/data;", "protected=false;", "daemon=false;", "warnings=3;", "dir in /redis-stack.conf has no effect"},
		},
		{
			"options override everything",
			stackService{
				files: texts{"redis-stack.conf": "requirepass old\nmaxmemory 1gb\nport 1"},
				variables: texts{"REDIS_DATA_DIR": "$/absent", "REDIS_ARGS": `--appendonly yes --maxmemory 192mb
					--requirepass "new" --dir $/other --protected-mode yes --save ""`},
			},
			[]string{`password="new";`, "port=1;", "dir=/other;", "aof=true;", "save=;", "maxmemory=192;", "protected=true;"},
		},
		{"directory", stackService{variables: texts{"REDIS_DATA_DIR": "$/other"}}, []string{"dir=/other;", "warnings=0;"}},
		{
			"missing directory",
			stackService{variables: texts{"REDIS_DATA_DIR": "$/absent"}},
			[]string{"error: REDIS_DATA_DIR: /absent is not"},
		},
		{
			"data of a release that has ignored the directory",
			stackService{variables: texts{"REDIS_DATA_DIR": "$/other"}, ownData: []string{"/data"}},
			[]string{"dir=/data;", "the data stays in /data"},
		},
		{
			"data in both directories",
			stackService{variables: texts{"REDIS_ARGS": "--dir $/other"}, ownData: []string{"/data", "/other"}},
			[]string{"dir=/other;", "warnings=0;"},
		},
		{
			"module arguments",
			stackService{variables: texts{
				"REDISEARCH_ARGS": "NOGC default_dialect 2 OSS_GLOBAL_PASSWORD hidden", "REDISJSON_ARGS": "A 1",
				"REDISTIMESERIES_ARGS": "RETENTION_POLICY 20", "REDISBLOOM_ARGS": "CF_MAX_EXPANSIONS 2 --port 1",
			}},
			[]string{"dialect=2;", "port=1;", ": NOGC OSS_GLOBAL_PASSWORD ***\n", ": A 1", "RETENTION_POLICY 20", "CF_MAX_EXPANSIONS 2"},
		},
		{"bad argument", stackService{variables: texts{"REDISEARCH_ARGS": "DEFAULT_DIALECT x"}}, []string{"error: REDISEARCH_ARGS"}},
		{"bad option", stackService{variables: texts{"REDIS_ARGS": "--replicaof a 1"}}, []string{"error: REDIS_ARGS: replicaof"}},
		{"bad file", stackService{files: texts{"redis-stack.conf": "port x"}}, []string{"error: /redis-stack.conf, line 1"}},
		{"words without an option", stackService{variables: texts{"REDIS_ARGS": "a.conf --port 1"}}, []string{"port=1;", "words before"}},
		{"directory for the file", stackService{files: texts{"redis-stack.conf/.keep": ""}}, []string{"is a directory"}},

		{
			"launcher",
			stackService{
				command:   "redis-stack-server,--appendonly yes --port 1,--save,",
				files:     texts{"opt/redis-stack/etc/redis-stack.conf": "requirepass secret\ndaemonize yes", "var/lib/redis-stack/a": ""},
				variables: texts{"REDISEARCH_ARGS": "DEFAULT_DIALECT 3", "REDIS_DATA_DIR": "$/other"},
			},
			[]string{"password=secret;", "port=1;", "dir=/var/lib/redis-stack;", "aof=true;", "save=;", "daemon=false;", "dialect=3;"},
		},
		{
			"launcher with a file and a directory",
			stackService{
				command: "redis-stack-server,$/redis-stack.conf,--dir,$/other",
				files:   texts{"redis-stack.conf": "user a on", "opt/redis-stack/etc/redis-stack.conf": "port 1"},
			},
			[]string{"users=1;", "port=6379;", "dir=/other;", "protected=false;", "warnings=0;"},
		},
		{"launcher without its volume", stackService{command: "redis-stack-server"}, []string{"dir=/data;", "may be older"}},
		{
			"launcher with a directory in the variable",
			stackService{command: "redis-stack-server", variables: texts{"REDIS_DATA_DIR": "$/other"}},
			[]string{"dir=/other;", "warnings=1;"},
		},
		{
			"launcher beside the entrypoint's password",
			stackService{command: "redis-stack-server", files: texts{"redis-stack.conf": "requirepass secret\nport 1"}},
			[]string{"password=secret;", "port=6379;", "make it the first argument"},
		},

		{
			"a command gets only restrictions",
			stackService{command: ",--maxmemory,1mb", variables: texts{
				"REDIS_ARGS": access, "REDIS_DATA_DIR": "$/other", "REDISEARCH_ARGS": "DEFAULT_DIALECT 2",
			}},
			[]string{
				"password=secret;", "users=1;", "renames=true;", "port=6379;", "dir=/data;", "dialect=1;", "warnings=3;",
				"move --port, --save", "REDIS_DATA_DIR has no effect", "REDISEARCH_ARGS has no effect",
			},
		},
		{
			"a command would skip the AOF",
			stackService{command: ",--port,1", files: withAOF, variables: texts{"REDIS_ARGS": "--appendonly yes"}},
			[]string{"error: /data/appendonly.aof would not be loaded", "add '--appendonly yes'"},
		},
		{
			"a command would skip the file's data",
			stackService{
				command: ",--port,1", files: texts{"redis-stack.conf": "dbfilename a.rdb", "other/a.rdb": "x"},
				variables: texts{"REDIS_DATA_DIR": "$/other"},
			},
			[]string{"error: /other/a.rdb would not be loaded", "add '--dbfilename a.rdb --dir /other'"},
		},
		{
			"a command after the adoption",
			stackService{command: ",--port,1", files: withAOF, variables: texts{"REDIS_ARGS": "--appendonly yes"}, ownData: []string{"/data"}},
			[]string{"aof=false;", "move --appendonly"},
		},
		{
			"a command that has never had an AOF",
			stackService{command: ",--port,1", files: texts{"data/dump.rdb": "x"}, variables: texts{"REDIS_ARGS": "--appendonly yes"}},
			[]string{"aof=false;", "move --appendonly"},
		},
		{
			"a command that decides",
			stackService{command: ",--appendonly,no", files: withAOF, variables: texts{"REDIS_ARGS": "--appendonly yes"}},
			[]string{"aof=false;", "warnings=0;"},
		},
		{"beside another user", stackService{command: ",--user other on", variables: texts{"REDIS_ARGS": access}}, []string{"users=2;"}},
		{
			"expanded by a shell",
			stackService{command: "," + strings.ReplaceAll(access, " ", ","), variables: texts{"REDIS_ARGS": access}},
			[]string{"users=1;", "port=7000;", "warnings=0;"},
		},
		{
			"a command keeps its password",
			stackService{
				command: ",--requirepass,secret", files: texts{"redis-stack.conf": "user default on nopass"},
				variables: texts{"REDIS_ARGS": "--user default on nopass --aclfile absent"},
			},
			[]string{"password=secret;", "users=0;", "move --user, --aclfile"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := test.service.load(t)
			for _, want := range test.want {
				if !strings.Contains(got, want) {
					t.Errorf("got %s\nwant %q", got, want)
				}
			}
		})
	}
}

func TestModulesOfBundles(t *testing.T) {
	for path, lacks := range map[string]string{
		"/usr/local/lib/redis/modules//redisearch.so":     "",
		"/usr/local/lib/redis/modules/rejson.so":          "",
		"/usr/local/lib/redis/modules/redisbloom.so":      "cuckoo filters",
		"/usr/local/lib/redis/modules/redistimeseries.so": "time series",
		"/opt/redis-stack/lib/rediscompat.so":             "",
		"/opt/redis-stack/lib/redisgraph.so":              "graphs",
		"/opt/redis-stack/lib/redisgears.so":              "RedisGears",
		"/usr/lib/valkey/libjson.so":                      "",
		"/usr/lib/valkey/libsearch.so":                    "",
		"/usr/lib/valkey/libvalkey_bloom.so":              "Bloom filters",
		"/usr/lib/valkey/libvalkey_ldap.so":               "LDAP",
	} {
		c, err := loadText("bf.bloom-capacity 10\nredisgears_2.error-verbosity 2\nloadmodule " + path)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(c.Warnings, ""); !strings.Contains(got, lacks) || (got == "") != (lacks == "") {
			t.Errorf("%s: got the warning %q, want one about %q", path, got, lacks)
		}
	}
}
