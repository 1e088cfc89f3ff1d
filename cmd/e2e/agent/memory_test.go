package agent

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestAgent_TableLimit ensures that commands and Postfix are told at once that the tables are full, and what to do.
func TestAgent_TableLimit(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(kit.ShortDir(t), "w")
	n := clitest.StartAgent(t, "--max-table-bytes", "1M", "--proxywrite-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	source := func(entries int) (text string) {
		for i := range entries {
			text += fmt.Sprintf("key%02d %s\n", i, strings.Repeat("x", 100_000))
		}
		return text
	}
	full := []string{"max_table_bytes on n1 is 1.0 MB",
		"delete entries or drop a table, or raise --max-table-bytes on every node"}
	tooLarge := append([]string{"the change needs 0.2 MB", "for example to 2M"}, full...)
	if r := n.RunIn(source(9), "table", "import", "t", "-"); r.Code != cli.ExitOK {
		t.Fatal(r.Err)
	}
	if out := n.OK("status"); !strings.HasPrefix(out, "WARNING: the tables are nearly full: they use 0.9 MB") {
		t.Errorf("status begins with %q", strings.SplitN(out, "\n", 2)[0])
	}
	long := strings.Repeat("y", 150_000)
	began := time.Now()
	n.Fails(cli.ExitTempFail, full, "--timeout", "1h", "put", "t", "new", long)
	n.Failed(n.RunIn(source(11), "--timeout", "1h", "table", "import", "t", "-"), cli.ExitTempFail, tooLarge, "table", "import")
	if got := clitest.DialProxymap(t, socket).Ask("request", "update", "table", "raft:t", "flags", "16448", "key", "new", "value",
		long); got != "status=2" {
		t.Errorf("update: %s", got)
	}
	if took := time.Since(began); took > time.Minute {
		t.Errorf("the refusals took %v", took)
	}
	n.OK("put", "t", "key00", "short")
	n.OK("put", "t", "new", long)
}
