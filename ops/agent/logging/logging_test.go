package logging

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"postraft/ops/agent/config"
)

// TestLogging_Blocked ensures that a log which nobody reads blocks no caller, and later says that it has lost lines.
func TestLogging_Blocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, stderr := io.Pipe()
		logging := New(config.New(), stderr)
		defer logging.Close()
		for i := range 2 * maxWaitingLines {
			logging.Logger.Warn("a line", "number", i)
		}

		lines := bufio.NewScanner(reader)
		kept := 0
		for lines.Scan() && !strings.Contains(lines.Text(), "dropped") {
			kept++
		}
		if kept < maxWaitingLines || kept == 2*maxWaitingLines {
			t.Errorf("%d lines were kept", kept)
		}
	})
}
