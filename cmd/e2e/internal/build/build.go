// Package build builds postraft and its front end for the tests that install them beside a genuine Postfix.
package build

import (
	"fmt"
	"os"
	"os/exec"
)

// Programs writes the programs postraft and postraft-proxymap into a directory.
func Programs(dir string) error {
	// These are the settings of the Makefile, so most packages are compiled already.
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", dir, "postraft/cmd/postraft", "postraft/cmd/postraft-proxymap")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("build the programs: %w\n%s", err, output)
	}
	return nil
}
