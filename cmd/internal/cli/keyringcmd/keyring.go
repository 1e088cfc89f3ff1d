// Package keyringcmd implements "postraft keygen", which creates a cluster secret, and "postraft keyring", whose subcommands rotate it.
package keyringcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/keyring"
)

// New returns the command "postraft keyring" with its subcommands.
func New(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keyring",
		Short: "Rotate the secret of a running cluster",
		Long: `Rotates the secret of a running cluster. Keys are identified by their fingerprints; a secret is never shown or sent.

Add a new secret to the file on one host, copy the file to all others, and run "keyring rotate". The subcommands reload,
use and remove are its individual steps; they exit 1 if the members do not agree afterwards.`,
		Example: `  postraft keygen --add /etc/postraft/secret
  postraft keyring rotate f54bfdbeb61d5989`,
	}
	cmd.AddCommand(
		newRotateCommand(a),
		newOperationCommand(a, keyring.List, "Show which keys each member uses and accepts"),
		newOperationCommand(a, keyring.Reload, "Make every member reload its secret file and certificates"),
		newKeyCommand(a, keyring.Use, "Make every member use a key that all members accept"),
		newKeyCommand(a, keyring.Remove, "Make every member drop a key that no member uses"),
	)
	return cmd
}
