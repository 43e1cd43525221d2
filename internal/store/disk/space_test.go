package disk

import "testing"

func TestSpace(t *testing.T) {
	if free, total, err := Space(t.TempDir()); err != nil || total == 0 || free > total {
		t.Errorf("got %d free of %d, %v", free, total, err)
	}
	if _, _, err := Space("/nowhere"); err == nil {
		t.Error("a directory that is not there has space")
	}
}
