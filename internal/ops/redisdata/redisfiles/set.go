package redisfiles

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/katakv/katakv/internal/store/aof"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	manifestSuffix = ".manifest"
	// maxManifestBytes is enough for ten thousand files. Redis adds one for each rewrite that fails.
	maxManifestBytes = 1 << 20
)

// Redis's default names.
const (
	defaultDBFilename     = "dump.rdb"
	defaultAppendFilename = "appendonly.aof"
	defaultAppendDirname  = "appendonlydir"
)

// Settings are the directives by which Redis chooses its files.
type Settings struct {
	Dir, DBFilename, AppendFilename, AppendDirname string
	AppendOnly                                     bool
}

// RDBPath returns the path of the RDB file.
func (s Settings) RDBPath() string { return filepath.Join(s.Dir, s.DBFilename) }

// SingleAOFPath returns the path of the AOF of a Redis before 7.0.
func (s Settings) SingleAOFPath() string { return filepath.Join(s.Dir, s.AppendFilename) }

// ManifestPath returns the path of the AOF's manifest.
func (s Settings) ManifestPath() string {
	return filepath.Join(s.Dir, s.AppendDirname, s.AppendFilename+manifestSuffix)
}

// Set has the files that Redis would load, in that order. Close it after use.
type Set struct {
	Files []*File
	// AOF is set unless the only file is a snapshot, such as dump.rdb.
	AOF bool
	// Missing are the paths of files that the manifest lists and that do not exist.
	Missing []string
	// Ignored are other files with data, which Redis would not load.
	Ignored []Ignored
	// Listing are the inodes of the manifest and of its directory, which select the files.
	Listing []disk.Inode
}

// Ignored is a file or directory that Redis would not load.
type Ignored struct{ Path, Reason string }

// Choose opens the files that a Redis with these settings would load at its start: the AOF if appendonly is set, and
// otherwise the RDB file. There may be none. Other Redis files in the directory are listed in Ignored, so that the
// caller can point out data that would not be loaded.
func Choose(s Settings) (*Set, error) {
	set := &Set{AOF: s.AppendOnly}
	snapshot, single := s.RDBPath(), s.SingleAOFPath()
	dir := filepath.Join(s.Dir, s.AppendDirname)
	var err error
	if s.AppendOnly {
		set.ignore("appendonly is yes", snapshot)
		err = set.addAOF(s.ManifestPath(), single)
	} else {
		set.ignore("appendonly is no", single)
		if !hasOnlyGuard(s.ManifestPath()) {
			set.ignore("appendonly is no", dir)
		}
		if err = set.add(snapshot); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	// Each pair is a configured name and Redis's default. A file with the default name may indicate a wrong setting.
	for _, name := range [][2]string{
		{s.DBFilename, defaultDBFilename},
		{s.AppendFilename, defaultAppendFilename},
		{s.AppendDirname, defaultAppendDirname},
	} {
		if name[0] != name[1] {
			set.ignore("the configured name is "+name[0], filepath.Join(s.Dir, name[1]))
		}
	}
	return set.closeOnError(err)
}

// addAOF adds the files of a manifest, or else the single file of a Redis before 7.0.
func (s *Set) addAOF(manifestPath, single string) error {
	dir := filepath.Dir(manifestPath)
	m, err := readManifest(manifestPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil && !hasOnlyGuard(manifestPath) {
		s.ignore("it has no "+filepath.Base(manifestPath), dir)
	}
	// Redis 7 upgrades a single file in two steps: it writes a manifest that names it, and moves it there.
	upgrading := m.Base == filepath.Base(single) && len(m.Increments) == 0 && !exists(filepath.Join(dir, m.Base))
	if len(m.Names()) == 0 || upgrading && exists(single) {
		if err := s.add(single); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	s.ignore(manifestPath+" does not list it", single)
	for _, path := range []string{manifestPath, dir} {
		inode, _ := disk.ReadInode(path) // the zero value is older than anything
		s.Listing = append(s.Listing, inode)
	}
	return s.addListed(dir, m)
}

// addListed opens the files that an AOF manifest lists, in loading order. Files that do not exist are recorded in
// Missing instead of causing an error, so that the caller can report them all.
func (s *Set) addListed(dir string, m aof.Manifest) error {
	for _, name := range m.Names() {
		path := filepath.Join(dir, name)
		if err := s.add(path); errors.Is(err, fs.ErrNotExist) {
			s.Missing = append(s.Missing, path)
		} else if err != nil {
			return err
		} else {
			s.Files[len(s.Files)-1].OnlyRDB = name == m.Base && strings.HasSuffix(name, ".base.rdb")
		}
	}
	return nil
}

// OpenAOF opens the AOF at a path: a manifest, a single file, or a directory with either. That may also be Redis's
// dir, with the AOF in a subdirectory.
func OpenAOF(path string) (*Set, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if info.IsDir() {
		switch found := findAOFs(path); len(found) {
		case 0:
			return nil, fmt.Errorf("directory %s has no valid AOF manifest and no %s: name the file to import",
				path, defaultAppendFilename)
		case 1:
			path = found[0]
		default:
			return nil, fmt.Errorf("directory %s has several AOFs: name one of %s", path, strings.Join(found, ", "))
		}
	}
	set := &Set{AOF: true}
	if !strings.HasSuffix(path, manifestSuffix) {
		return set.closeOnError(set.add(path))
	}
	m, err := readManifest(path)
	if err == nil {
		err = set.addListed(filepath.Dir(path), m)
	}
	return set.closeOnError(err)
}

// findAOFs returns the AOFs that a directory holds: its manifests, or else the manifests in its subdirectories, or else
// the single appendonly.aof of a Redis before 7.0.
func findAOFs(dir string) (found []string) {
	for _, pattern := range []string{"*" + manifestSuffix, "*/*" + manifestSuffix, defaultAppendFilename} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range names {
			path := filepath.Join(dir, name)
			// Redis writes a new manifest under a temporary name.
			isTemporary := strings.HasPrefix(filepath.Base(name), "temp-")
			isOnlyGuard := strings.HasSuffix(name, manifestSuffix) && !hasManifest(path)
			if !isTemporary && !isOnlyGuard && Identify(path) == AOF {
				found = append(found, path)
			}
		}
		if found != nil {
			break
		}
	}
	return found
}

// readLimited reads a manifest as it is. It refuses an implausibly large file before reading it into memory.
func readLimited(path string) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.close()
	if f.Size > maxManifestBytes {
		return nil, fmt.Errorf("%s is too large for an AOF manifest", path)
	}
	return io.ReadAll(f.Reader())
}

// readManifestText reads a manifest without its guard. One that has nothing else counts as absent.
func readManifestText(path string) ([]byte, error) {
	guarded, err := readLimited(path)
	text := withoutGuard(guarded)
	if len(text) == 0 && len(guarded) > 0 {
		return nil, fmt.Errorf("the AOF manifest %s lists no files: %w", path, fs.ErrNotExist)
	}
	return text, err
}

// readManifest reads the manifest that lists the files of a Redis AOF.
func readManifest(path string) (aof.Manifest, error) {
	text, err := readManifestText(path)
	if err != nil {
		return aof.Manifest{}, err
	}
	m, err := aof.ParseManifest(text)
	if err != nil {
		return m, fmt.Errorf("the AOF manifest %s is damaged: %w", path, err)
	}
	return m, nil
}

func (s *Set) add(path string) error {
	f, err := open(path)
	if err == nil {
		s.Files = append(s.Files, f)
	}
	return err
}

// ignore adds paths to Ignored, the data that Redis would not load. It skips missing paths and empty directories.
func (s *Set) ignore(reason string, paths ...string) {
	for _, path := range paths {
		if entries, err := os.ReadDir(path); exists(path) && (err != nil || len(entries) > 0) {
			s.Ignored = append(s.Ignored, Ignored{path, reason})
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// closeOnError returns the set, or closes it if there is an error.
func (s *Set) closeOnError(err error) (*Set, error) {
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Size returns the total size of the files in bytes.
func (s *Set) Size() (bytes int64) {
	for _, f := range s.Files {
		bytes += f.Size
	}
	return bytes
}

// Paths returns the paths of the files.
func (s *Set) Paths() (paths []string) {
	for _, f := range s.Files {
		paths = append(paths, f.Path)
	}
	return paths
}

// Close closes all files.
func (s *Set) Close() {
	for _, f := range s.Files {
		f.close()
	}
}
