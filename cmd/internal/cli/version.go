package cli

import (
	"context"
	"runtime"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// A versionResult is the JSON result of "postraft version".
type versionResult struct {
	Version  string `json:"version"`
	Commit   string `json:"commit"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// versionCommand implements "postraft version".
type versionCommand struct {
	*app.App
}

func newVersionCommand(a *app.App) *cobra.Command {
	c := &versionCommand{App: a}
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this program",
		Example: "  postraft version",
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
}

func (c *versionCommand) run(context.Context, []string) error {
	result := versionResult{
		Version:  c.Config.Version,
		Commit:   c.Config.Commit,
		Go:       runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	return c.PrintResult(result, "postraft %s (commit %s, %s, %s)", result.Version, result.Commit, result.Go, result.Platform)
}
