package postcmd_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/proxy/postcmd"
)

// countingScript prints how often it has run.
const countingScript = "#!/bin/sh\ncd \"$2\"\necho >>runs\nwc -l <runs\n"

// A fakeInstance is a configuration directory with a script in the place of postconf(1).
type fakeInstance struct {
	t   *testing.T
	dir string
}

func newFakeInstance(t *testing.T) fakeInstance {
	instance := fakeInstance{t: t, dir: t.TempDir()}
	instance.write("main.cf", "a = 1\n")
	instance.write("master.cf", "# 1\n")
	instance.write("postconf", countingScript)
	return instance
}

// write gives all files the same old modification time, so that only the content reveals an edit.
func (i fakeInstance) write(name, text string) {
	i.t.Helper()
	path := filepath.Join(i.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		i.t.Fatal(err)
	}
	past := time.Unix(1, 0)
	if err := os.Chtimes(path, past, past); err != nil {
		i.t.Fatal(err)
	}
}

// checkOutput runs postconf, and checks which run of the script has printed the output.
func (i fakeInstance) checkOutput(ctx context.Context, wantRun string, args ...string) {
	i.t.Helper()
	var out strings.Builder
	_, err := postcmd.RunPostfix(ctx, i.dir, filepath.Join(i.dir, "postconf"), nil, &out, args...)
	if got := strings.TrimSpace(out.String()); got != wantRun {
		i.t.Errorf("postconf %v has the output of run %q, want %q (error: %v)", args, got, wantRun, err)
	}
}

// TestWithCache_Repeats ensures that only equal questions under a cache share their output, and only for a short time.
func TestWithCache_Repeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		instance := newFakeInstance(t)
		ctx := postcmd.WithCache(t.Context())
		instance.checkOutput(ctx, "1", "-x", "a")
		instance.checkOutput(ctx, "1", "-x", "a")
		instance.checkOutput(ctx, "2", "-x", "b")
		instance.checkOutput(ctx, "3", "-e", "a=2")
		instance.checkOutput(ctx, "4", "-e", "a=2")
		instance.checkOutput(t.Context(), "5", "-x", "a")
		time.Sleep(time.Minute)
		instance.checkOutput(ctx, "6", "-x", "a")
	})
}

// TestWithCache_Changes ensures that postconf runs again after an edit or an upgrade.
func TestWithCache_Changes(t *testing.T) {
	for name, text := range map[string]string{"main.cf": "a = 2\n", "master.cf": "# 2\n", "postconf": countingScript + "# upgraded\n"} {
		t.Run(name, func(t *testing.T) {
			instance := newFakeInstance(t)
			ctx := postcmd.WithCache(t.Context())
			instance.checkOutput(ctx, "1", "-x", "a")
			instance.write(name, text)
			instance.checkOutput(ctx, "2", "-x", "a")
		})
	}
}

// TestWithCache_DoubtfulOutput ensures that the output of a run is not reused if the run has failed, or if a file has changed meanwhile.
func TestWithCache_DoubtfulOutput(t *testing.T) {
	for name, lastLine := range map[string]string{"failure": "exit 1\n", "edit": "echo '# 2' >master.cf\n"} {
		t.Run(name, func(t *testing.T) {
			instance := newFakeInstance(t)
			instance.write("postconf", countingScript+lastLine)
			ctx := postcmd.WithCache(t.Context())
			instance.checkOutput(ctx, "1", "-x", "a")
			instance.write("master.cf", "# 1\n")
			instance.checkOutput(ctx, "2", "-x", "a")
		})
	}
}
