package agent

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
)

// TestAgent_JournalPriorities ensures that warnings and the fatal error carry their priority if standard error is
// the journal's stream, and only then.
func TestAgent_JournalPriorities(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"text", "json"} {
		for _, isJournal := range []bool{true, false} {
			dir := kit.ShortDir(t)
			stream, err := os.Create(filepath.Join(dir, "stderr"))
			if err != nil {
				t.Fatal(err)
			}
			defer stream.Close()
			var stat syscall.Stat_t
			if err := syscall.Stat(stream.Name(), &stat); err != nil {
				t.Fatal(err)
			}
			if !isJournal {
				stat.Ino++
			}

			// The obsolete setting causes a warning, and the missing secret ends the agent.
			agent := exec.Command(os.Args[0], "agent", "--log-format", format, "--log-store", "wal", "--http", "",
				"--data-dir", dir+"/data", "--run-dir", dir+"/run", "--secret-file", dir+"/missing")
			agent.Env = append(os.Environ(), fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino))
			agent.Stderr = stream
			if err := agent.Run(); err == nil {
				t.Fatal("the agent runs without a secret")
			}

			log := "\n" + string(clitest.ReadFile(t, stream.Name()))
			for _, prefix := range []string{"\n<4>", "\n<3>postraft"} {
				if strings.Contains(log, prefix) != isJournal {
					t.Errorf("%s, journal %v, prefix %q:%s", format, isJournal, prefix, log)
				}
			}
		}
	}
}
