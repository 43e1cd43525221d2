package redisconf

import (
	"strings"
	"testing"
)

func TestServicesOfBitnami(t *testing.T) {
	type texts = map[string]string
	const rdb, mounted = "bitnami/redis/data/dump.rdb", "opt/bitnami/redis/mounted-etc/"
	volume, password := texts{rdb: "x"}, texts{"REDIS_PASSWORD": "secret"}
	for _, test := range []struct {
		name    string
		service stackService
		want    []string
	}{
		{
			"password and volume",
			stackService{files: volume, variables: password},
			[]string{"password=secret;", "dir=/bitnami/redis/data;", "aof=true;", "warnings=0;"},
		},
		{
			"Valkey",
			stackService{
				files:     texts{"bitnami/valkey/data/dump.rdb": "x", "password": "secret\n"},
				variables: texts{"VALKEY_PASSWORD_FILE": "$/password", "REDIS_PASSWORD": "other", "VALKEY_AOF_ENABLED": "no"},
			},
			[]string{"password=secret;", "dir=/bitnami/valkey/data;", "aof=false;"},
		},
		{
			"only a password leaves the data of the official image alone",
			stackService{files: texts{"data/dump.rdb": "x"}, variables: texts{"REDIS_PASSWORD": `"quoted"`}},
			[]string{"password=quoted;", "dir=/data;", "aof=false;", "warnings=0;"},
		},
		{
			"the command overrides variables",
			stackService{
				command: "redis-server,--requirepass,new,--rename-command,config,c,--port,1", files: volume,
				variables: texts{"REDIS_PASSWORD_FILE": "$/absent", "REDIS_DISABLE_COMMANDS": "CONFIG", "REDIS_PORT_NUMBER": "2"},
			},
			[]string{"password=new;", "port=1;", "dir=/bitnami/redis/data;"},
		},
		{
			"variables, overrides and flags",
			stackService{
				files: texts{mounted + "overrides.conf": "port 3\nmaxmemory 1gb"},
				variables: texts{
					"REDIS_DISABLE_COMMANDS": "FLUSHDB,FLUSHALL", "REDIS_PORT_NUMBER": "2", "REDIS_RDB_POLICY": "900#1 60#5",
					"REDIS_EXTRA_FLAGS": "--maxmemory 100mb",
				},
			},
			[]string{"renames=true;", "port=3;", "maxmemory=100;", "save=900 1 60 5;", "aof=true;", "dir=/data;"},
		},
		{
			"a whole file replaces the variables, but not the password",
			stackService{
				files:     texts{rdb: "x", mounted + "redis.conf": "port 4"},
				variables: texts{"REDIS_PASSWORD": "secret", "REDIS_PORT_NUMBER": "2"},
			},
			[]string{"password=secret;", "port=4;", "aof=false;", "dir=/bitnami/redis/data;"},
		},
		{
			"a variable of Redis Stack",
			stackService{files: volume, variables: texts{"REDIS_ARGS": "--requirepass secret"}},
			[]string{"password=secret;", "dir=/bitnami/redis/data;"},
		},
		{
			"a new volume",
			stackService{files: texts{"bitnami/.keep": ""}, variables: password},
			[]string{"dir=/bitnami/redis/data;", "warnings=0;"},
		},
		{
			"the directory that has the data",
			stackService{files: volume, variables: texts{"REDIS_DATA_DIR": "$/other"}},
			[]string{"dir=/bitnami/redis/data;", "protected=true;"},
		},
		{
			"data that an earlier release has created beside the volume",
			stackService{files: volume, ownData: []string{"/data"}},
			[]string{"error: both /bitnami/redis/data and /data have data", "--dir"},
		},
		{
			"the same with a choice",
			stackService{command: "redis-server,--dir,$/data", files: volume, ownData: []string{"/data"}},
			[]string{"dir=/data;", "the data in /bitnami/redis/data is not loaded"},
		},
		{
			"the same with an empty volume",
			stackService{files: texts{"bitnami/redis/data/.keep": ""}, ownData: []string{"/data"}},
			[]string{"dir=/data;", "the data stays in /data"},
		},
		{"a missing file", stackService{variables: texts{"REDIS_PASSWORD_FILE": "$/absent"}}, []string{"error: REDIS_PASSWORD_FILE: open"}},
		{"an empty file", stackService{variables: texts{"REDIS_PASSWORD_FILE": "$/other/.keep"}}, []string{"error: ", "is empty"}},
		{"a missing ACL file", stackService{variables: texts{"VALKEY_ACLFILE": "$/absent"}}, []string{"error: ", "/absent"}},
		{"TLS without files", stackService{variables: texts{"REDIS_TLS_ENABLED": "yes"}}, []string{"error: ", "tls-cert-file"}},
		{"a replica", stackService{variables: texts{"REDIS_REPLICATION_MODE": "slave"}}, []string{"error: ", "KATAKV_PEERS"}},
		{"a cluster", stackService{files: volume, variables: texts{"REDIS_NODES": "a b c"}}, []string{"error: REDIS_NODES"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := test.service.load(t)
			for _, want := range test.want {
				if !strings.Contains(got, want) {
					t.Errorf("got %s\nwant %s", got, want)
				}
			}
		})
	}
}

// TestAccessAsInBitnami reads the directives before they are checked, so that the files need not exist.
func TestAccessAsInBitnami(t *testing.T) {
	for variables, want := range map[string]map[string]string{
		"REDIS_TLS_ENABLED=true REDIS_TLS_CERT_FILE=c REDIS_TLS_KEY_FILE=k REDIS_TLS_CA_FILE=a REDIS_TLS_CA_DIR=d": {
			"port": "0", "tls-port": "6379", "tls-cert-file": "c", "tls-key-file": "k", "tls-ca-cert-file": "a",
			"tls-ca-cert-dir": "",
		},
		"VALKEY_TLS_ENABLED=yes VALKEY_TLS_PORT=6380 VALKEY_TLS_CA_DIR=d VALKEY_TLS_AUTH_CLIENTS=no": {
			"port": "", "tls-port": "6380", "tls-ca-cert-dir": "d", "tls-auth-clients": "no",
		},
		"REDIS_TLS_ENABLED=no REDIS_TLS_PORT_NUMBER=6380":     {"tls-port": ""},
		"REDIS_ALLOW_REMOTE_CONNECTIONS=no REDIS_ACLFILE=acl": {"bind": "127.0.0.1 -::1", "aclfile": "acl"},
		"REDIS_EXTRA_FLAGS=--save":                            {"protected-mode": "yes"},
		"REDIS_EXTRA_FLAGS=--save ALLOW_EMPTY_PASSWORD=yes":   {"protected-mode": ""},
	} {
		values := map[string]string{}
		for variable := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut(variable, "=")
			values[name] = value
		}
		c, err := defaults()
		if err == nil {
			err = c.readAsImage(nil, nil, &Stack{
				root: t.TempDir(), Getenv: func(name string) string { return values[name] }, HasData: func(string) bool { return false },
			})
		}
		if err != nil {
			t.Fatalf("%s: %v", variables, err)
		}
		for name, value := range want {
			if c.given[name] != value {
				t.Errorf("%s: %s is %q, want %q", variables, name, c.given[name], value)
			}
		}
	}
}
