package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/keyring"
)

func (a *app) keyringCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keyring",
		Short: "Replace the cluster secret while the cluster runs",
		Long: `Replaces the cluster secret while the cluster runs. Keys are named by fingerprints; a secret is never shown or
sent. The secret file of each host comes first: what it says is what its agent obeys at its next start.

  postraft keygen --add /etc/postraft/secret   on one host; then bring the file to every host, as it came there
  postraft keyring reload                      every agent reads its file
  postraft keyring list                        all members accept the new key
  postraft keyring use NEW                     all members use it
  postraft keyring remove OLD                  nobody accepts the old one any more

Where an agent may not write its secret file, use and remove say what to change there by hand. reload, use and remove
exit 1 while the members do not agree.`,
	}
	var force bool
	add := func(use, do, short string) *cobra.Command {
		c := &cobra.Command{Use: use, Short: short, RunE: action(func(ctx context.Context, args []string) error {
			c, key := a.client(), strings.Join(args, "")
			if do == keyring.Use || do == keyring.Remove {
				self, err := c.Status(ctx)
				if err != nil {
					return err
				}
				members, err := c.Keyring(ctx, keyring.List, "")
				if err == nil {
					err = keyring.Check(self.ID, members, do, key, force)
				}
				if err != nil {
					return err
				}
			}
			members, err := c.Keyring(ctx, do, key)
			if err != nil {
				return err
			}
			return a.printKeyring(members, do)
		})}
		n := strings.Count(use, " ")
		c.Args = argCount(n, n)
		cmd.AddCommand(c)
		return c
	}
	add("list", keyring.List, "Show which keys each member uses and accepts")
	add("reload", keyring.Reload, "Let every member read its secret file and certificates again")
	for _, c := range []*cobra.Command{
		add("use FINGERPRINT", keyring.Use, "Let every member use a key that all accept"),
		add("remove FINGERPRINT", keyring.Remove, "Let every member forget a key that none uses"),
	} {
		c.Flags().BoolVar(&force, "force", false, "also where a member would be cut off by it, or does not answer")
	}
	return cmd
}

// printKeyring prints the keys of all members. It fails if a member did not answer or refused, or, except for the list, if the
// members do not agree.
func (a *app) printKeyring(members []keyring.Member, do string) error {
	rows := [][]any{{"MEMBER", "USES", "ACCEPTS", "FILE"}}
	var notes [][]any
	var failed []string
	for _, m := range members {
		if m.Silent != "" || m.Refused != "" {
			failed = append(failed, m.Name)
		}
		state, note := keyring.CompareFile(m)
		rows = append(rows, []any{m.Name, m.Uses, strings.Join(m.Accepts, " "), state})
		for _, note := range []string{m.Silent, m.Refused, m.Warning, note} {
			if note != "" {
				notes = append(notes, []any{m.Name + ":", note})
			}
		}
	}
	differences := keyDifferences(members)
	if a.json {
		if err := printJSON(a.out, members); err != nil {
			return err
		}
	} else {
		if err := columns(a.out, rows); err != nil {
			return err
		}
		if differences != "" {
			a.say("the members do not agree: %s", differences)
		} else if failed == nil {
			a.say("all members agree")
		}
		if err := columns(a.out, notes); err != nil {
			return err
		}
	}
	switch {
	case failed != nil:
		return api.Errorf(api.Retry, "not done or not known on %s",
			strings.Join(failed, ", ")).Advise("mend that and repeat the command")
	case differences != "" && do != keyring.List:
		return errQuiet
	}
	return nil
}

// keyDifferences returns which members use other keys than the rest, or do not accept a key that others accept. It is empty if
// all agree.
func keyDifferences(members []keyring.Member) string {
	var answered []keyring.Member
	var keys []string // of all members
	for _, m := range members {
		if m.Silent == "" {
			answered, keys = append(answered, m), append(keys, m.Accepts...)
		}
	}
	slices.Sort(keys)
	var list []string
	for _, key := range slices.Compact(keys) {
		var use, lack []string
		for _, m := range answered {
			if m.Uses == key {
				use = append(use, m.Name)
			}
			if !slices.Contains(m.Accepts, key) {
				lack = append(lack, m.Name)
			}
		}
		if use != nil && len(use) < len(answered) {
			list = append(list, key+" is used by "+strings.Join(use, ", ")+" only")
		}
		if lack != nil {
			list = append(list, key+" is not accepted by "+strings.Join(lack, ", "))
		}
	}
	return strings.Join(list, "; ")
}
