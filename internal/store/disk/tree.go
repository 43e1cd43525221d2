package disk

import (
	"io/fs"
	"os"
)

// TreeBytes returns the size of the files in a directory and below it. Those that cannot be read, or are removed
// meanwhile, are not counted.
func TreeBytes(dir string) (bytes int64) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(_ string, entry fs.DirEntry, err error) error { // the function never fails
		if err != nil || entry.IsDir() {
			return nil //nolint:nilerr // files are created and removed meanwhile
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
