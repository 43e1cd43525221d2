package redisconf

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// Bitnami's images build their configuration from these sources, and a later one overrides an earlier one:
//
//	/opt/bitnami/NAME/etc/NAME.conf                with the dir /bitnami/NAME/data
//	the variables NAME_*
//	/opt/bitnami/NAME/mounted-etc/overrides.conf
//	$NAME_EXTRA_FLAGS
//
// NAME is redis or valkey. The file /opt/bitnami/NAME/mounted-etc/NAME.conf replaces the first three.
const (
	bitnamiVolumes, bitnamiFiles = "/bitnami", "/opt/bitnami"
	bitnamiRedis, bitnamiValkey  = "redis", "valkey"
	// bitnamiPort is the default of both the plain and the TLS port.
	bitnamiPort = "6379"
)

// bitnami is the part of a service that was written for one of Bitnami's images.
type bitnami struct {
	*Stack
	name string
	// present is set if more than single variables show that the service had this image. Those are also found in
	// services of the official images, which must keep the defaults that select their data.
	present bool
	// err is the first failure to read a variable.
	err error
}

// bitnamiImages returns both images. One that is present comes last, so that its variables win.
func bitnamiImages(s *Stack) []*bitnami {
	redis, valkey := &bitnami{Stack: s, name: bitnamiRedis}, &bitnami{Stack: s, name: bitnamiValkey}
	valkey.present = valkey.hasMounts()
	if valkey.present && !redis.hasMounts() {
		return []*bitnami{redis, valkey}
	}
	valkey.present = false
	redis.present = redis.hasMounts() || s.find(bitnamiVolumes) != "" || redis.get("EXTRA_FLAGS") != ""
	return []*bitnami{valkey, redis}
}

func (b *bitnami) hasMounts() bool {
	return b.find(bitnamiVolumes+"/"+b.name)+b.baseFile()+b.wholeFile()+b.overridesFile() != ""
}

// baseFile, wholeFile and overridesFile return the path of a configuration file, or "" if it is absent.
func (b *bitnami) baseFile() string { return b.file("etc/" + b.name + ".conf") }

func (b *bitnami) wholeFile() string { return b.file("mounted-etc/" + b.name + ".conf") }

func (b *bitnami) overridesFile() string {
	return cmp.Or(b.get("OVERRIDES_FILE"), b.file("mounted-etc/overrides.conf"))
}

func (b *bitnami) file(path string) string { return b.find(filepath.Join(bitnamiFiles, b.name, path)) }

// variable returns the full name of a variable.
func (b *bitnami) variable(suffix string) string { return strings.ToUpper(b.name) + "_" + suffix }

func (b *bitnami) get(suffix string) string { return b.lookup(b.variable(suffix)) }

// lookup returns the value of a variable. The contents of the file in its twin NAME_FILE take precedence.
func (b *bitnami) lookup(name string) string {
	path := b.Getenv(name + "_FILE")
	if path == "" {
		return b.Getenv(name)
	}
	text, err := os.ReadFile(path)
	if err != nil && b.err == nil {
		b.err = fmt.Errorf("%s_FILE: %w", name, err)
	}
	return strings.TrimRight(string(text), "\r\n")
}

func isYes(value string) bool {
	return slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(value))
}

func (b *bitnami) allowsEmptyPassword() bool { return isYes(b.lookup("ALLOW_EMPTY_PASSWORD")) }

// readAsImage applies the sources of Bitnami's images, and over them those of [Config.readSources].
func (c *Config) readAsImage(args []string, stdin io.Reader, s *Stack) error {
	images := bitnamiImages(s)
	main, workDir := images[len(images)-1], c.Dir
	dirs := main.dataDirs(workDir)
	if main.present {
		c.Dir = dirs[0]
	}
	for _, b := range images {
		err := c.readBitnami(b)
		if err != nil {
			return err
		}
	}
	err := c.readCommand(args, stdin, s)
	if err != nil {
		return err
	}
	for _, b := range slices.Backward(images) {
		err = cmp.Or(c.restrictAsBitnami(b), b.err)
		if err != nil {
			return err
		}
	}
	if !main.present {
		return nil
	}
	return c.checkBitnamiDir(main, dirs, workDir)
}

// readCommand is [Config.readSources], except that Redis Stack's entrypoint must not lead away from Bitnami's volume.
func (c *Config) readCommand(args []string, stdin io.Reader, s *Stack) error {
	if s.find(bitnamiVolumes) == "" {
		return c.readSources(args, stdin, s)
	}
	err := c.readArguments(args, stdin)
	if err != nil {
		return err
	}
	return c.readBypassed(s.without(dirVariable)) // Bitnami has that variable too
}

// without returns the service without a variable.
func (s *Stack) without(variable string) *Stack {
	rest := *s
	rest.Getenv = func(name string) string {
		if name == variable {
			return ""
		}
		return s.Getenv(name)
	}
	return &rest
}

// dataDirs returns the directories that may be meant as dir, the likeliest first.
func (b *bitnami) dataDirs(workDir string) (dirs []string) {
	named := b.get("DATA_DIR")
	if named != "" {
		dirs = append(dirs, filepath.Clean(named))
	}
	if b.find(bitnamiVolumes) != "" {
		dirs = append(dirs, filepath.Join(b.root+bitnamiVolumes, b.name, "data"))
	}
	dirs = slices.Compact(dirs)
	if !slices.Contains(dirs, workDir) { // releases before 0.10.0 have kept their data there
		dirs = append(dirs, workDir)
	}
	return append(slices.DeleteFunc(slices.Clone(dirs), b.isUnused), slices.DeleteFunc(dirs, b.isUsed)...)
}

// isUsed reports whether a directory has KataKV's data, an RDB file or an AOF.
func (b *bitnami) isUsed(dir string) bool {
	return b.HasData(dir) || redisfiles.Identify(dir) != redisfiles.Unknown
}

func (b *bitnami) isUnused(dir string) bool { return !b.isUsed(dir) }

// checkBitnamiDir fails if several directories have data, and no directive chooses. It creates the directory in a new
// volume.
func (c *Config) checkBitnamiDir(b *bitnami, dirs []string, workDir string) error {
	isChosenOrUnused := func(dir string) bool { return dir == c.Dir || b.isUnused(dir) }
	others := slices.DeleteFunc(slices.Clone(dirs), isChosenOrUnused)
	switch {
	case len(others) > 0 && !c.Given("dir"):
		return fmt.Errorf("both %s and %s have data: choose one with --dir in the command", c.Dir, others[0])
	case len(others) > 0:
		c.warnf("the data in %s is not loaded, because dir is %s", others[0], c.Dir)
	case c.Dir == workDir && len(dirs) > 1 && !c.Given("dir"):
		c.warnf("the data stays in %s, and %s is not used: move the data there", workDir, dirs[1])
	}
	if strings.HasPrefix(c.Dir, b.root+bitnamiVolumes+"/") && !c.Given("dir") {
		return os.MkdirAll(c.Dir, 0o755)
	}
	return nil
}

// readBitnami applies the files and variables of an image, except those of [Config.restrictAsBitnami].
func (c *Config) readBitnami(b *bitnami) error {
	var err error
	if b.wholeFile() != "" {
		err = c.readFile(b.wholeFile(), 0)
	} else {
		err = c.readBitnamiLayers(b)
	}
	if err != nil {
		return err
	}
	// The entrypoint appends VALKEY_EXTRA_FLAGS to the arguments, as in the official image.
	if b.name == bitnamiValkey && b.Getenv(b.variable("EXTRA_FLAGS_FILE")) == "" {
		return nil
	}
	options, err := splitOptions(strings.Fields(b.get("EXTRA_FLAGS")))
	if err == nil {
		err = c.applyAll(options)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", b.variable("EXTRA_FLAGS"), err)
	}
	return nil
}

// readBitnamiLayers applies the base file, the variables and the overrides.
func (c *Config) readBitnamiLayers(b *bitnami) error {
	if b.baseFile() != "" {
		err := c.readFile(b.baseFile(), 0)
		if err != nil {
			return err
		}
	}
	err := b.checkStandalone()
	if err != nil {
		return err
	}
	c.AppendOnly = c.AppendOnly || b.present && !c.Given("appendonly")
	for _, d := range slices.Concat(b.directives(), b.tlsDirectives()) {
		err = c.apply(d.words, 0)
		if err != nil {
			return fmt.Errorf("%s: %w", b.variable(d.suffix), err)
		}
	}
	if b.overridesFile() == "" {
		return nil
	}
	return c.readFile(b.overridesFile(), 0)
}

// checkStandalone fails for a replica or a node of a Redis Cluster, which would become a separate server.
func (b *bitnami) checkStandalone() error {
	switch mode := b.get("REPLICATION_MODE"); {
	case mode == "slave", mode == "replica":
		return fmt.Errorf("%s: a replica is not supported: %s", b.variable("REPLICATION_MODE"),
			lookup("replicaof").note)
	case b.present && b.get("NODES") != "":
		return fmt.Errorf("%s: a node of a Redis Cluster is not supported: copy the cluster with 'katakv import'",
			b.variable("NODES"))
	}
	return nil
}

// variableDirective is a directive, and the end of the name of the variable that it comes from.
type variableDirective struct {
	suffix string
	words  []string
}

// plainVariables returns the directives of those variables that are set. Each pair is a suffix and a directive.
func (b *bitnami) plainVariables(pairs ...[2]string) (all []variableDirective) {
	for _, pair := range pairs {
		value := b.get(pair[0])
		if value != "" {
			all = append(all, variableDirective{pair[0], []string{pair[1], value}})
		}
	}
	return all
}

// directives returns those of the variables for ports, persistence and users.
func (b *bitnami) directives() []variableDirective {
	all := b.plainVariables(
		[2]string{"AOF_ENABLED", "appendonly"}, [2]string{"PORT_NUMBER", "port"}, [2]string{"ACLFILE", "aclfile"})
	remote := b.get("ALLOW_REMOTE_CONNECTIONS")
	if remote != "" && !isYes(remote) {
		all = append(all, variableDirective{"ALLOW_REMOTE_CONNECTIONS", []string{"bind", "127.0.0.1", "-::1"}})
	}
	points := strings.ReplaceAll(b.get("RDB_POLICY"), "#", " ")
	if points != "" || isYes(b.get("RDB_POLICY_DISABLED")) {
		all = append(all, variableDirective{"RDB_POLICY", []string{"save", points}})
	}
	return all
}

// tlsDirectives returns those of the variables for TLS.
func (b *bitnami) tlsDirectives() []variableDirective {
	if !isYes(b.get("TLS_ENABLED")) {
		return nil
	}
	port := cmp.Or(b.get("TLS_PORT_NUMBER"), b.get("TLS_PORT"), bitnamiPort)
	all := []variableDirective{{"TLS_PORT_NUMBER", []string{"tls-port", port}}}
	if port == bitnamiPort && cmp.Or(b.get("PORT_NUMBER"), bitnamiPort) == bitnamiPort {
		all = append(all, variableDirective{"PORT_NUMBER", []string{"port", "0"}})
	}
	authority := [2]string{"TLS_CA_FILE", "tls-ca-cert-file"}
	if b.get("TLS_CA_FILE") == "" {
		authority = [2]string{"TLS_CA_DIR", "tls-ca-cert-dir"}
	}
	return append(all, b.plainVariables(authority,
		[2]string{"TLS_CERT_FILE", "tls-cert-file"}, [2]string{"TLS_KEY_FILE", "tls-key-file"},
		[2]string{"TLS_KEY_FILE_PASS", "tls-key-file-pass"}, [2]string{"TLS_AUTH_CLIENTS", "tls-auth-clients"})...)
}

// restrictAsBitnami applies the password and the disabled commands, unless another source has the same directive. It
// does so even where Bitnami would ignore them, since the operator has asked for a closed server.
func (c *Config) restrictAsBitnami(b *bitnami) error {
	for name := range strings.FieldsSeq(strings.ReplaceAll(b.get("DISABLE_COMMANDS"), ",", " ")) {
		words := []string{"rename-command", name, ""}
		if slices.Contains(c.subjects, subjectOf(words)) {
			continue
		}
		err := c.apply(words, 0)
		if err != nil {
			return fmt.Errorf("%s: %w", b.variable("DISABLE_COMMANDS"), err)
		}
	}
	// Bitnami does not start without a password unless that is allowed. Protected mode is as safe, and lets users in a
	// file or KATAKV_PASSWORD stand in for the variable.
	if b.present && !c.Given("protected-mode") && !b.allowsEmptyPassword() {
		c.given["protected-mode"] = "yes" // the default, which the image would otherwise turn off
	}
	if c.Given("requirepass") {
		return nil
	}
	password := b.get("PASSWORD")
	words, _ := splitWords([]byte(password))
	if len(words) == 1 { // Bitnami writes it into a file, where Redis removes quotes
		password = words[0]
	}
	hasEmptyFile := password == "" && b.Getenv(b.variable("PASSWORD_FILE")) != ""
	switch {
	case password != "":
		return c.apply([]string{"requirepass", password}, 0)
	case hasEmptyFile && !b.allowsEmptyPassword():
		return cmp.Or(b.err, errors.New(b.variable("PASSWORD_FILE")+": the file is empty: write the password into it"))
	}
	return nil
}
