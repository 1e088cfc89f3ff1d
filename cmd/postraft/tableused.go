package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/client"
)

// usedHelp is the part of the help that is about confirmUnused.
const usedHelp = `If Postfix has asked any relay for the table within the last day, the command names the relay. At a terminal
it asks before it goes on. An agent knows of such requests since its start.`

// confirmUnused says who has asked for a table within the last day, before the table goes. A person at a terminal has to confirm
// it, unless yes is set; a script is only warned.
func (a *app) confirmUnused(ctx context.Context, c *client.Client, table string, yes bool) error {
	used, err := c.TableUses(ctx, table)
	if err != nil && api.Classify(err).Kind != api.Usage { // an older agent does not know the request
		return err
	}
	var relays, warnings []string
	for _, u := range used.Uses {
		relays = append(relays, fmt.Sprintf("%s (%s, %v ago)", u.Node, u.Service, time.Duration(u.Ago)*time.Second))
	}
	if len(relays) > 0 {
		warnings = append(warnings, fmt.Sprintf("Postfix asks for table %s on %s, and defers mail without it", table,
			strings.Join(relays, ", ")))
	}
	if len(used.Silent) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s did not say whether Postfix asks for table %s there",
			strings.Join(used.Silent, ", "), table))
	}
	text := strings.Join(warnings, "; ")
	switch {
	case text == "":
		return nil
	case yes || a.json || len(relays) == 0 || !isTerminal(a.in) || !isTerminal(a.out):
		fmt.Fprintln(a.err, oneLine("postraft: warning: %s", text))
		return nil
	case !a.confirm(text + ". Go on? Type yes: "):
		return api.Errorf(api.Refused, "not confirmed; nothing was changed").Advise("take --yes to go on without a question")
	}
	return nil
}
