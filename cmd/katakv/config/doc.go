// Package config reads flags, environment and a file into one validated [Config] of a node.
//
// Every setting has one name, the same in all three places: the flag --peer-listen, the variable KATAKV_PEER_LISTEN and
// the key peer-listen of the file, which is YAML with one setting a line. A flag has priority over the environment,
// that over the file, and that over the default.
//
//	values := config.NewValues()
//	for _, v := range values.All() {
//		flags.Var(v, v.Name(), v.Usage()) // a pflag.Value
//	}
//	// after the flags have been parsed:
//	cfg, err := values.Load(file, os.LookupEnv)
//
// An error names the setting and the source of its value, and says what to do. A [Config] that Load has returned is
// valid: addresses can be listened on, sizes are within their limits, and nothing listens beyond loopback without TLS
// unless the operator has allowed it.
//
// [FindCapacity] returns how much memory the machine and the container have, and [Config.FitMemory] chooses the default
// by it. [Strays] finds variables that look like settings but are none, such as misspelt ones.
//
// Not part of this package: settings of the whole cluster (placement.Settings), flags of other subcommands, and opening
// anything.
//
// # Concurrency
//
// One goroutine at a time may use [Values]. A Config is plain data.
package config
