package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"postraft/cmd/internal/kit"
)

// TestLinkCache ensures that "make test" never runs an outdated test program, and keeps only one for each package.
func TestLinkCache(t *testing.T) {
	dir := t.TempDir()
	script := filepath.Join(dir, "script")
	kit.WriteSettled(t, script, "#!/bin/sh\nprintf %s \"$4\" >\"$2\"\n")
	linker := filepath.Join(dir, "link")
	kit.CopyProgram(t, script, linker)

	for _, step := range []struct{ id, input, want string }{
		{id: "a", input: "first", want: "first"},
		{id: "a", input: "second", want: "first"},
		{id: "b", input: "third", want: "third"},
		{id: "a", input: "fourth", want: "fourth"},
	} {
		output := filepath.Join(dir, step.input)
		cmd := exec.Command("sh", moduleRoot+"/.ci/link-cache", dir, linker, "-o", output, "-buildid="+step.id+"/x", step.input)
		cmd.Env = append(os.Environ(), "TOOLEXEC_IMPORTPATH=postraft/dict.test")
		kit.Must(t, cmd.Run())
		program, err := os.ReadFile(output)
		kit.Must(t, err)
		if string(program) != step.want {
			t.Errorf("the %s run got the %s program, want the %s", step.input, program, step.want)
		}
	}
}
