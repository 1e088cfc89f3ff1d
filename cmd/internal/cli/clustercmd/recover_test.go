package clustercmd_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/internal/cli"
)

// TestRecover_DamagedNodeID ensures that the error about the node ID file has its own advice and no other.
func TestRecover_DamagedNodeID(t *testing.T) {
	for _, id := range []string{"", "n1/12"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "id"), []byte(id), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		code := cli.Run(t.Context(), []string{"recover", "--data-dir", dir, "--name", "n1", "--yes"}, cli.Config{Stdout: &out, Stderr: &out})
		if code != cli.ExitData || !strings.Contains(out.String(), "node ID file") || !strings.HasSuffix(out.String(), "on another node\n") {
			t.Errorf("ID %q: exit %d: %s", id, code, &out)
		}
	}
}

// TestRecover_FindsDataDir ensures that recover opens the data directory that the agent would use with the same settings.
func TestRecover_FindsDataDir(t *testing.T) {
	ofFile, ofEnvironment, ofFlag := t.TempDir(), t.TempDir(), t.TempDir()
	config := writeConfig(t, "data_dir = "+ofFile+"\n")
	broken := writeConfig(t, "data_dri = "+ofFile+"\n")
	inEnvironment := "POSTRAFT_DATA_DIR=" + ofEnvironment
	for name, test := range map[string]struct {
		environ []string
		args    []string
		want    string
	}{
		"the file":                  {environ: []string{"POSTRAFT_CONFIG=" + config}, want: ofFile},
		"the file of --config":      {environ: []string{"POSTRAFT_CONFIG=" + broken}, args: []string{"--config", config}, want: ofFile},
		"the environment":           {environ: []string{"POSTRAFT_CONFIG=" + config, inEnvironment}, want: ofEnvironment},
		"the flag":                  {environ: []string{inEnvironment}, args: []string{"--data-dir", ofFlag}, want: ofFlag},
		"the flag and a bad file":   {environ: []string{"POSTRAFT_CONFIG=" + broken}, args: []string{"--data-dir", ofFlag}, want: ofFlag},
		"a variable and a bad file": {environ: []string{"POSTRAFT_CONFIG=" + broken, inEnvironment}, want: ofEnvironment},
	} {
		var out bytes.Buffer
		code := cli.Run(t.Context(), append([]string{"recover"}, test.args...), cli.Config{Stdout: &out, Stderr: &out, Environ: test.environ})
		if code != cli.ExitData || !strings.Contains(out.String(), test.want) {
			t.Errorf("%s: exit %d, want an error about the empty directory %s: %s", name, code, test.want, &out)
		}
	}
}

// TestRecover_DoesNotGuessDataDir ensures that a fault in the configuration, or an empty flag, does not select the default directory.
func TestRecover_DoesNotGuessDataDir(t *testing.T) {
	environ := []string{"POSTRAFT_CONFIG=" + writeConfig(t, "data_dri = /srv/postraft\n")}
	var out bytes.Buffer
	code := cli.Run(t.Context(), []string{"recover", "--json"}, cli.Config{Stdout: &out, Stderr: &out, Environ: environ})
	if code != cli.ExitConfig || !strings.Contains(out.String(), "data_dri") || !strings.Contains(out.String(), "--data-dir") {
		t.Errorf("a typo: exit %d: %s", code, &out)
	}
	code = cli.Run(t.Context(), []string{"recover", "--json", "--data-dir", ""}, cli.Config{Stdout: &out, Stderr: &out, Environ: environ})
	if code != cli.ExitUsage {
		t.Errorf("an empty flag: exit %d: %s", code, &out)
	}
}

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "postraft.cf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
