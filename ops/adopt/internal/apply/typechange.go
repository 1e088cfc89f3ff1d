package apply

// A site may replace hash: with lmdb: throughout Postfix's configuration. Postfix then expects other file names for two kinds of files that
// the agent writes:
//
//	         before           after
//	mirror   aliases.db       aliases.lmdb      a local file that the agent keeps in sync with a raft table
//	stamp    nets.stamp.db    nets.stamp.lmdb   an empty database; the agent replaces it to make Postfix reload the text mirror "nets"
//
// The agent builds aliases.lmdb itself once its settings contain the new type. This file does the two remaining jobs: it builds
// nets.stamp.lmdb before Postfix is switched, and deletes aliases.db afterwards.

import (
	"context"
	"fmt"

	"postraft/ops/adopt/internal/plan"
	"postraft/ops/postfix/stamp"
	"postraft/proxy/postcmd"
)

// buildStampScript builds an empty database. postmap(1) needs a source text for that, which has the path of the table.
const buildStampScript = `set -e
postmap=$1
config_dir=$2
table=$3
source_text=${table#*:}
umask 022
: >"$source_text"
"$postmap" -c "$config_dir" "$table"
rm "$source_text"`

// buildStampsOfNewType builds each stamp that Postfix refers to with a new type, but that exists only with the previous type. From then on,
// the agent replaces the files of both types whenever the mirror changes.
func (r *Relay) buildStampsOfNewType(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		stampTable := p.ReloadStampOf(t) // for example lmdb:/var/lib/postraft-mirrors/nets.stamp
		existsOnlyWithOldType := stamp.IsRetyped(stampTable)
		if !existsOnlyWithOldType {
			continue
		}
		if err := r.buildStamp(ctx, p.Settings.Dir(), stampTable); err != nil {
			return err
		}
	}
	return nil
}

// buildStamp runs buildStampScript as the agent's user. That user owns the directory, so it would be unsafe for root to write there.
func (r *Relay) buildStamp(ctx context.Context, configDir, stampTable string) error {
	agentUser, err := r.Host.Agent.User()
	if err != nil {
		return err
	}
	const scriptName = "sh" // This becomes $0.
	postmap := postcmd.PostfixCommand("postmap")
	build := agentUser.Command(ctx, "sh", "-c", buildStampScript, scriptName, postmap, configDir, stampTable)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w", stampTable, postcmd.CommandError("postmap", string(out), err))
	}
	return nil
}
