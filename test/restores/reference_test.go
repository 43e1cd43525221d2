package restores

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const aofDir = "appendonlydir"

// reference asks a real Redis what files hold.
type reference struct {
	t    *testing.T
	port string
	// known has the answers so far, by a hash of the files.
	known map[string]dataSet
}

func newReference(t *testing.T) *reference {
	return &reference{t: t, port: require.FreePort(t), known: map[string]dataSet{}}
}

// loads returns what Redis would serve with a configuration, once the operator has accepted outdated files.
func (r *reference) loads(c config) dataSet {
	r.t.Helper()
	if c.appendOnly {
		return r.read(filepath.Join(c.dir, aofDir))
	}
	return r.read(filepath.Join(c.dir, c.dbFilename))
}

// read returns the data in an RDB file or in the directory of an AOF. Redis gets a copy, since it may change the files.
func (r *reference) read(path string) dataSet {
	r.t.Helper()
	if !exists(path) {
		return ""
	}
	hash := r.hash(path)
	data, found := r.known[hash]
	if found {
		return data
	}
	c := config{dir: r.t.TempDir(), port: r.port, dbFilename: "dump.rdb", appendOnly: filepath.Base(path) == aofDir}
	if c.appendOnly {
		must(r.t, os.CopyFS(filepath.Join(c.dir, aofDir), os.DirFS(path)))
		harness.AcceptOutdatedFiles(r.t, c.dir)
	} else {
		must(r.t, os.Symlink(path, filepath.Join(c.dir, c.dbFilename)))
	}
	redis := startRedis(r.t, c)
	defer redis.stop(kill)
	r.known[hash] = redis.data()
	return r.known[hash]
}

func (r *reference) hash(root string) string {
	sum := sha256.New()
	must(r.t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		contents, err := os.ReadFile(path)
		_, _ = fmt.Fprintf(sum, "%s %q", strings.TrimPrefix(path, root), contents) // never fails
		return err
	}))
	return string(sum.Sum(nil))
}

// filesIn returns the RDB files and the AOFs in a volume, also those that KataKV has kept.
func filesIn(dir string) (paths []string) {
	for _, pattern := range []string{"*.rdb", aofDir, "katakv-originals/*/*.rdb", "katakv-originals/*/" + aofDir} {
		matches, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range matches {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// holds reports whether some file in a volume has the data.
func (r *reference) holds(dir string, data dataSet) bool {
	return slices.ContainsFunc(filesIn(dir), func(path string) bool { return r.read(path) == data })
}
