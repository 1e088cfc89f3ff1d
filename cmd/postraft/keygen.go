package main

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cluster/trust"
	"postraft/ops/keyring"
)

func (a *app) keygenCmd() *cobra.Command {
	var add string
	cmd := &cobra.Command{
		Use:   "keygen [--add FILE]",
		Short: "Print a new cluster secret",
		Long: `Prints a new cluster secret. Every node of a cluster has the same one in its secret file, readable by the agent and
by nobody else:

  install -d /etc/postraft
  install -m 640 -g postraft /dev/null /etc/postraft/secret
  postraft keygen > /etc/postraft/secret

With --add it adds a new secret to a secret file instead, and prints its fingerprint. This is the first step to replace
a secret while the cluster runs. See: postraft keyring --help`,
		Args: argCount(0, 0),
		RunE: action(func(context.Context, []string) error {
			if add == "" {
				secret := trust.NewSecret()
				return a.answer(map[string]string{"secret": secret}, "%s", secret)
			}
			added, err := keyring.AddToFile(add)
			if err != nil {
				return err
			}
			return a.answer(map[string]string{"fingerprint": added}, "%s", added)
		}),
	}
	cmd.Flags().StringVar(&add, "add", "", "add the secret to this secret `file` and print its fingerprint")
	return cmd
}
