package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
)

const agentPackage = "postraft/cmd/postraft"

// agentProgram returns the path of the agent for a run. If that needs a special build, it is put into dir.
func agentProgram(t testing.TB, dir string, m means) string {
	t.Helper()
	if path := os.Getenv("CHAOS_BINARY"); path != "" {
		return path
	}
	b := builder{t: t, hasRaceDetector: os.Getenv("CHAOS_RACE") == "1"}
	program := filepath.Join(dir, "postraft")
	switch {
	case m.clocks:
		b.buildWithClock(program)
	case b.hasRaceDetector:
		b.run("build", "-ldflags=-s -w", "-o", program, agentPackage)
	default:
		return kit.Program(t, "postraft")
	}
	return program
}

// A builder runs the go command. It keeps the flags of the environment, so that it finds the packages that "go test" has compiled.
type builder struct {
	t               testing.TB
	hasRaceDetector bool
}

// run returns the output of a go command that must succeed.
func (b builder) run(verb string, args ...string) string {
	b.t.Helper()
	cmd := exec.CommandContext(b.t.Context(), "go", verb, "-buildvcs=false")
	if b.hasRaceDetector {
		cmd.Args = append(cmd.Args, "-race")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=1")
	}
	cmd.Args = append(cmd.Args, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		b.t.Fatalf("build the agent: %s: %v\n%s", cmd, err, &stderr)
	}
	return string(output)
}
