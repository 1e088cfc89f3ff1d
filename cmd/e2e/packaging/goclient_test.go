package packaging

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// clientProgram writes an alias through the admin socket in its argument.
const clientProgram = `package main

import (
	"context"
	"log"
	"os"
	"time"

	"postraft/ops/client"
)

func main() {
	agent := client.New(os.Args[1], time.Minute)
	err := agent.Put(context.Background(), "virtual", []byte("Sales@example.com"), []byte("alice@example.com"), false)
	if err != nil {
		log.Fatal(err)
	}
}
`

// TestGoClient_OtherModule ensures that a program outside the source tree works with the lines for go.mod that the manual shows.
func TestGoClient_OtherModule(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	_, block, _ := strings.Cut(string(clitest.ReadFile(t, filepath.Join(moduleRoot, "ops/docs/api.md"))), "```go.mod\n")
	lines, _, found := strings.Cut(block, "```")
	if !found {
		t.Fatal("api.md has no lines for go.mod")
	}
	root, err := filepath.Abs(moduleRoot)
	kit.Must(t, err)
	// The keys of the build cache contain the paths of the source files, so a copy or a link would be compiled again.
	lines = strings.Replace(lines, "../postraft", strconv.Quote(root), 1)

	dir := t.TempDir()
	clitest.WriteFile(t, filepath.Join(dir, "go.mod"), []byte("module example.com/program\n\ngo 1.27.0\n\n"+lines))
	clitest.WriteFile(t, filepath.Join(dir, "main.go"), []byte(clientProgram))
	// "go mod tidy" would need the network. With these checksums, -mod=mod completes go.mod from the module cache instead.
	clitest.WriteFile(t, filepath.Join(dir, "go.sum"), clitest.ReadFile(t, filepath.Join(root, "go.sum")))

	node := clitest.StartAgent(t)
	node.OK("table", "create", "virtual")
	run := exec.CommandContext(t.Context(), "go", "run", "-mod=mod", ".", filepath.Join(node.RunDir, "admin.sock"))
	run.Dir = dir
	if output, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	if got := node.OK("get", "virtual", "sales@example.com"); got != "alice@example.com\n" {
		t.Errorf("get: %q", got)
	}
}
