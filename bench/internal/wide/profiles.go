package wide

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
)

// profileSeconds is the length of one CPU profile. The last, unfinished one is lost.
const profileSeconds = 5

// saveProfiles writes consecutive CPU profiles of the target's first node into a directory, until ctx ends.
func (t *target) saveProfiles(ctx context.Context, dir string) error {
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", t.cluster[0].HTTPAddr, profileSeconds)
	for number := 0; ; number++ {
		profile, err := download(ctx, url)
		if ctx.Err() != nil {
			return nil
		}
		name := fmt.Sprintf("%s-%d.prof", filepath.Base(t.dir), number)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), profile, 0o644)
		}
		if err != nil {
			return fmt.Errorf("profile %s: %w", t.name, err)
		}
	}
}

func download(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(response.Body)
}
