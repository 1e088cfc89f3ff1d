package cli

import (
	"context"
	"runtime"

	"github.com/spf13/cobra"
)

// A versionResult is the JSON result of "postraft version".
type versionResult struct {
	Version  string `json:"version"`
	Commit   string `json:"commit"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func newVersionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this program",
		Example: "  postraft version",
		Args:    exactArgs(0),
		RunE:    a.runE(a.runVersion),
	}
}

func (a *app) runVersion(context.Context, []string) error {
	result := versionResult{
		Version:  a.config.Version,
		Commit:   a.config.Commit,
		Go:       runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	return a.printResult(result, "postraft %s (commit %s, %s, %s)", result.Version, result.Commit, result.Go, result.Platform)
}
