package disk

import "os"

// CreateUnnamed creates a temporary file on the disk of a directory. It has no name there, so its space is freed when
// it is closed or the process dies.
func CreateUnnamed(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, "temp-*.spool")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		_ = file.Close() // it is empty
		return nil, err
	}
	return file, nil
}

// Evictable is a temporary file that is written in bulk, and read at most once.
type Evictable struct{ *os.File }

// Evict starts to write the file's dirty pages, and drops its clean ones from the page cache. It is only a hint.
func (f Evictable) Evict() { dropCachedPages(f.Fd()) }
