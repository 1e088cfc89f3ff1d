package apply

// A site may replace hash: with lmdb: in Postfix's configuration. That renames its mirrors, which are local files that the agent keeps equal
// to raft tables, and their stamps, which are empty databases whose replacement makes Postfix read a mirror again. The plan gives the agent
// the new type of each mirror. This file does the rest.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"postraft/ops/adopt/internal/plan"
	"postraft/ops/internal/postfix/stamp"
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

// buildStampsOfNewType builds the stamps that Postfix names with a new type, such as lmdb, while only the file of the previous type exists.
// From then on, the agent replaces the files of both types whenever the mirror changes.
func (r *Relay) buildStampsOfNewType(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		name := p.ReloadStampOf(t)
		if !stamp.IsRetyped(name) {
			continue
		}
		agent, err := r.Host.Agent.User()
		if err != nil {
			return err
		}
		// The directory belongs to the agent, so the script runs as the agent's user: root must not write there.
		build := agent.Command(ctx, "sh", "-c", buildStampScript, "sh", postcmd.PostfixCommand("postmap"), p.Settings.Dir(), name)
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w", name, postcmd.CommandError("postmap", string(out), err))
		}
	}
	return nil
}

// deleteSupersededDatabases deletes the mirrors of the previous type, which would only grow outdated. It returns notes about failures.
func deleteSupersededDatabases(paths []string) (notes []string) {
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			notes = append(notes, fmt.Sprintf("a mirror is no longer in use, but could not be deleted: %v", err))
		}
	}
	return notes
}
