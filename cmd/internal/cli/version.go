package cli

import (
	"context"
	"runtime"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

type versionResult struct {
	Version  string `json:"version"`
	Commit   string `json:"commit"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func newVersionCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this program",
		Example: "  postraft version",
		Args:    app.ExactArgs(0),
		RunE: a.RunE(func(context.Context, []string) error {
			return printVersion(a)
		}),
	}
}

func printVersion(a *app.App) error {
	result := versionResult{
		Version:  a.Config.Version,
		Commit:   a.Config.Commit,
		Go:       runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	return a.PrintResult(result, "postraft %s (commit %s, %s, %s)", result.Version, result.Commit, result.Go, result.Platform)
}
