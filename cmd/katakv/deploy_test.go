package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/cmd/katakv/config"
)

// TestPackagedSettings reads the settings file of the package as a node does, as it is and with each example in force.
func TestPackagedSettings(t *testing.T) {
	data, err := os.ReadFile("../../deploy/katakv.yaml")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(`(?m)^#([a-z-]+: )`)
	for _, text := range []string{string(data), example.ReplaceAllString(string(data), "$1")} {
		file := filepath.Join(t.TempDir(), "katakv.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.NewValues().Load(file, func(string) (string, bool) { return "", false })
		if err != nil {
			t.Errorf("%v in\n%s", err, text)
		} else if cfg.Data != "/var/lib/katakv" {
			t.Errorf("data is in %s, which is not the directory of the unit", cfg.Data)
		}
	}
}

// TestUnitRestartsAfterPanics has systemd leave a node down whose settings are wrong, and no other: Go ends with 2 after a panic.
func TestUnitRestartsAfterPanics(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/katakv.service")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "katakv.yaml")
	if err := os.WriteFile(file, []byte("data: x\ncores: many\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var stdout, stderr strings.Builder
	code := run(t.Context(), []string{"serve", "--config", file}, strings.NewReader(""), &stdout, &stderr)
	want := fmt.Sprintf("\nRestartPreventExitStatus=%d\n", code)
	if code == exitOK || code == exitFailure || code == exitUsage || !strings.Contains(string(unit), want) {
		t.Errorf("wrong settings end with %d (%s), which the unit does not know:\n%s", code, &stderr, unit)
	}
}

// TestUnitAllowsTheDocumentedArchive checks that systemd leaves the manual's archive directory writable.
func TestUnitAllowsTheDocumentedArchive(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/katakv.service")
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?m)^ReadWritePaths=(.* )?-/mnt( |$)`).Match(unit) {
		t.Error("archive=/mnt/backups is read-only for the service, or the service needs /mnt to exist")
	}
}

// TestContainerVariables looks for variables in the files for containers that nothing reads.
func TestContainerVariables(t *testing.T) {
	var files []string
	err := filepath.WalkDir("../../deploy/container", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Base(filepath.Dir(path)) != "application" { // that runs only HAProxy
			files = append(files, path)
		}
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatal("there are no files for containers", err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		names := regexp.MustCompile(`\bKATAKV_[A-Z_]+`).FindAllString(string(data), -1)
		if len(names) == 0 && filepath.Ext(file) != ".sh" {
			t.Errorf("%s sets nothing", file)
		}
		for _, name := range names {
			if config.Strays([]string{name + "=x"}, passwordVariable, passwordFileVariable, config.ImageVariable, config.SecretVariable) != nil {
				t.Errorf("%s: %s is no setting", file, name)
			}
		}
	}
}

func TestChartVersion(t *testing.T) {
	chart, err := os.ReadFile("../../deploy/helm/katakv/Chart.yaml")
	if want := "\nversion: " + version + "\nappVersion: " + version + "\n"; err != nil || !strings.Contains(string(chart), want) {
		t.Errorf("Chart.yaml lacks %q (%v)", want, err)
	}
}

// TestManuals writes the pages of all commands.
func TestManuals(t *testing.T) {
	dir := t.TempDir()
	var stdout, stderr strings.Builder
	if code := run(t.Context(), []string{"man", dir}, strings.NewReader(""), &stdout, &stderr); code != exitOK {
		t.Fatalf("exit code %d: %s", code, stderr.String())
	}
	for name, want := range map[string]string{
		"katakv.1":                `.BR katakv\-cluster (1)`,
		"katakv-serve.1":          ".B \\-\\-peer\\-listen HOST:PORT\n",
		"katakv-cluster-create.1": "Repeating the command is harmless",
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Error(err)
		} else if !strings.Contains(string(page), want) {
			t.Errorf("%s lacks %q:\n%s", name, want, page)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "katakv-man.1")); err == nil {
		t.Error("a hidden command has a page")
	}
}
