// Command postraft has two uses. "postraft agent" runs on each mail host, where it keeps the
// replicated tables and answers Postfix. All other commands are for the operator, and most of them
// send requests to the agent on the same host.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"postraft/cmd/internal/cli"
)

// The linker sets these to the version that .ci/version prints, and to the commit.
var (
	version = "unknown"
	commit  = "unknown"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := cli.Run(ctx, os.Args[1:], cli.Config{
		Stdin:   os.Stdin,
		Stdout:  os.Stdout,
		Stderr:  os.Stderr,
		Environ: os.Environ(),
		Program: os.Args[0],
		Version: version,
		Commit:  commit,
	})
	stop()
	os.Exit(code)
}
