package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/cmd/katakv/config"
)

// imageWorkDir is the working directory of the katakv image. It is the only writable one.
const imageWorkDir = "/data"

// inImage reports whether the program runs in the katakv image, as opposed to katakv-redis or no container.
func inImage() bool { return os.Getenv(config.EnvName(config.ImageVariable)) == "true" }

// keepRootRelativePaths keeps container setups from release 0.5 and earlier working. The image's working directory was
// / then and is /data now, so KATAKV_DATA=data would turn into an empty /data/data. The function changes to / if an
// argument or a variable names a path relative to it, and always for serve, whose configuration file may name one.
func keepRootRelativePaths(args []string) {
	if dir, _ := os.Getwd(); !inImage() || dir != imageWorkDir {
		return
	}
	variables := slices.DeleteFunc(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "KATAKV_") })
	serves := len(args) > 0 && args[0] == "serve"
	if serves || slices.ContainsFunc(slices.Concat(args, variables), isRootRelative) {
		_ = os.Chdir("/") // on failure, the command reports the missing file
	}
}

// isRootRelative reports whether word, or the value in NAME=VALUE, is a relative path whose first element exists in the
// root directory but not in the working directory.
func isRootRelative(word string) bool {
	if _, value, ok := strings.Cut(word, "="); ok {
		word = value
	}
	if !filepath.IsLocal(word) {
		return false
	}
	first, _, _ := strings.Cut(filepath.Clean(word), "/")
	_, here := os.Lstat(first)
	_, there := os.Lstat("/" + first)
	return here != nil && there == nil
}

// containerFlag returns the value of a flag in the command line of the container's main process, or "". A command in
// the same container, such as the health check, finds the node's port that way. The last occurrence wins, as in flag
// parsing.
func containerFlag(name string) string {
	commandLine, err := os.ReadFile("/proc/1/cmdline")
	if err != nil {
		return ""
	}
	var value string
	args := strings.Split(string(commandLine), "\x00")
	for i, arg := range args {
		if given, ok := strings.CutPrefix(arg, "--"+name+"="); ok {
			value = given
		} else if arg == "--"+name && i+1 < len(args) {
			value = args[i+1]
		}
	}
	return value
}
