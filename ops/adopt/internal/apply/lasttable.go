package apply

// During an outage, postraft defers an unknown recipient by failing the last lookup of Postfix's search. It cannot do that if the last
// table of a parameter is a watched file, which Postfix reads itself. An empty raft table after that file solves this. Postfix reaches it
// only if no other table has the recipient, so a temporary error from it delays no valid mail:
//
//	relay_recipient_maps = proxy:raft:recipients, hash:/var/lib/mailman3/data/postfix_lmtp, proxy:raft:last_relay_recipient
//
// A migration only prints that change, because the program that writes the file may also manage that line of main.cf.

import (
	"context"
	"fmt"
	"strings"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// lastTableCommands returns the shell commands that append an empty raft table to each of some parameters of main.cf.
func (r *Relay) lastTableCommands(ctx context.Context, parameters []string) ([]string, error) {
	if len(parameters) == 0 {
		return nil, nil
	}
	configDir := r.config.Steps.ConfigDir // This is empty for the default instance.
	runPostfixCommand := postcmd.Commands(r.master.ConfigDir)
	var commands []string
	for _, parameter := range parameters {
		value, stderr, err := runPostfixCommand(ctx, "postconf", nil, "-h", parameter)
		if err != nil {
			return nil, postcmd.CommandError("postconf", stderr, err)
		}

		// Each parameter gets a table of its own, because a lookup does not say for which parameter it is made.
		table := "last_" + strings.TrimSuffix(parameter, "_maps")
		if !r.Host.Agent.HasTable(table) {
			commands = append(commands, r.postraftCommand("table", "create", table))
		}
		line := fmt.Sprintf("%s = %s, %s%s", parameter, strings.TrimSpace(string(value)), observe.RaftPrefix, table)
		commands = append(commands, observe.PostfixCommand("postconf", configDir)+" "+observe.QuoteAll([]string{"-e", line}))
	}

	// The repair approves the new tables in proxy_read_maps if necessary, and gives virtual(8) a local copy, which it needs.
	repair := []string{"adopt", "--apply", "--repair", "--keep", "--yes"}
	if configDir != "" {
		repair = append(repair, "--config-dir", configDir)
	}
	commands = append(commands, r.postraftCommand(repair...))

	// The commands must stop at the first failure, because Postfix defers mail if main.cf names a missing table.
	for i := range commands {
		commands[i] += " &&"
	}
	return append(commands, r.config.Steps.Reload()), nil
}

// postraftCommand returns a shell command that reaches this relay's agent.
func (r *Relay) postraftCommand(arguments ...string) string {
	words := append([]string{"postraft"}, arguments...)
	if runDir := r.Host.Agent.RunDir; runDir != api.DefaultRunDir {
		words = append(words, "--run-dir", runDir)
	}
	return observe.QuoteAll(words)
}
