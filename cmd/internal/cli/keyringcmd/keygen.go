package keyringcmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cluster/trust"
	"postraft/cmd/internal/cli/app"
	"postraft/ops/keyring"
)

type keygenCommand struct {
	*app.App
	secretFile string // the file to add the secret to; empty to print it
}

// A keygenResult is the JSON result of "postraft keygen". Exactly one field is set.
type keygenResult struct {
	Secret      string `json:"secret,omitempty"`
	Fingerprint string `json:"fingerprint,omitempty"`
}

// NewKeygen returns the command "postraft keygen".
func NewKeygen(a *app.App) *cobra.Command {
	c := &keygenCommand{App: a}
	cmd := &cobra.Command{
		Use:   "keygen [--add FILE]",
		Short: "Generate a cluster secret",
		Long: `Prints a new cluster secret. All nodes of a cluster need the same one, in a file that only the agent can read:

  install -d /etc/postraft &&
  test ! -e /etc/postraft/secret &&
  install -m 640 -g postraft /dev/null /etc/postraft/secret &&
  postraft keygen > /etc/postraft/secret

For a trial without root, this is enough:

  (umask 077 && postraft keygen >secret)

With --add, it appends the secret to an existing secret file and prints its fingerprint instead. This is the first step of
rotating the secret of a running cluster. See: postraft keyring --help`,
		Example: `  postraft keygen
  postraft keygen --add /etc/postraft/secret`,
		Args: app.ExactArgs(0),
		RunE: a.RunE(c.run),
	}
	cmd.Flags().StringVar(&c.secretFile, "add", "", "append the secret to this secret `file` and print its fingerprint")
	return cmd
}

func (c *keygenCommand) run(context.Context, []string) error {
	if c.secretFile == "" {
		secret := trust.NewSecret()
		return c.PrintResult(keygenResult{Secret: secret}, "%s", secret)
	}
	fingerprint, err := keyring.AddToFile(c.secretFile)
	if err != nil {
		return err
	}
	return c.PrintResult(keygenResult{Fingerprint: fingerprint}, "%s", fingerprint)
}
