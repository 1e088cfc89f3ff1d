package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cluster"
	"postraft/dict"
	"postraft/ops/api"
)

// statusCommand implements "postraft status".
type statusCommand struct {
	*app
	flags     *pflag.FlagSet
	waitIndex uint64
	all       bool
	ready     bool
	check     bool
	verbose   bool
}

func newStatusCommand(a *app) *cobra.Command {
	c := &statusCommand{app: a}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of this node",
		Long: `Shows the status of the node on this host. On a terminal, it starts with OK or with a list of problems, each with
its effect on mail and its remedy. The list includes what "postraft check" finds within three seconds. A line for each
Postfix instance then says whether it is connected to the agent.

--verbose adds the details, such as the node's ID and the fingerprint of the API's certificate.
Output to a pipe always includes them. In the list of tables, EARLIEST is the earliest version that
"postraft table restore" can restore.

--check is for monitoring. It prints only the verdict and the problems, and exits 1 if the agent reports one. What
"postraft check" finds appears only on a terminal, and does not change the exit code.

With --wait-index, it first waits until this node has applied that raft index, and with --all until every live member has.
After --timeout it lists the members that lag and exits 75. Commands that change tables print the index with --json.
--all alone shows how far each member is behind.`,
		Example: `  postraft status
  postraft status --check
  postraft status --wait-index 1234 --all`,
		Args: exactArgs(0),
		RunE: a.runE(c.run),
	}
	c.flags = cmd.Flags()
	c.flags.Uint64Var(&c.waitIndex, "wait-index", 0, "wait until this raft `index` is applied")
	c.flags.BoolVar(&c.all, "all", false, "wait for every live member, or show how far each is behind")
	c.flags.BoolVar(&c.ready, "ready", false, "health check: print nothing, and exit 75 unless this node serves lookups")
	c.flags.BoolVar(&c.check, "check", false, "print only the verdict and the problems, and exit 1 if the agent reports one")
	c.flags.BoolVarP(&c.verbose, "verbose", "v", false, "on a terminal, add all warnings, notes, identifiers, mirrors and tables")
	cmd.MarkFlagsMutuallyExclusive("ready", "all", "check")
	cmd.MarkFlagsMutuallyExclusive("check", "verbose")
	cmd.MarkFlagsMutuallyExclusive("ready", "wait-index")
	return cmd
}

func (c *statusCommand) run(ctx context.Context, _ []string) error {
	return withStatusAdvice(c.report(ctx))
}

// withStatusAdvice replaces the usual advice for a temporary failure, which is to run this command. That advice arrives from the agent
// without its reason.
func withStatusAdvice(err error) error {
	usualAdvice := api.ForOperator(dict.ErrRetry).Next
	if api.HasKind(err, api.Retry) && api.ForOperator(err).Next == usualAdvice {
		return api.Classify(err).Advise("the agent may be hung, overloaded or restarting; read its log")
	}
	return err
}

func (c *statusCommand) report(ctx context.Context) error {
	wait := c.flags.Changed("wait-index")
	switch {
	case c.ready:
		return c.checkReady(ctx)
	case c.all && wait:
		return c.waitForMembers(ctx)
	case c.all:
		return c.showLag(ctx)
	case wait:
		if err := c.waitForNode(ctx); err != nil {
			return err
		}
	}
	return c.showStatus(ctx)
}

// checkReady returns an error unless the node serves lookups. Unlike /readyz it does not require a
// leader, because mail flows without one.
func (c *statusCommand) checkReady(ctx context.Context) error {
	status, err := c.client().Status(ctx)
	if err != nil {
		return err
	}
	if !status.Ready {
		return api.Errorf(api.Retry, "this node is not serving lookups").Advise("for the reason, leave out --ready")
	}
	return nil
}

func (c *statusCommand) showStatus(ctx context.Context) error {
	agent := c.client()

	// Listing the members probes them, so it notices a dead process seconds before gossip does. It comes first, because the agent then
	// bases its warnings on the same result.
	members, err := agent.Members(ctx)
	if err != nil {
		return c.reportFailure(err)
	}
	status, err := agent.Status(ctx)
	if err != nil {
		return c.reportFailure(err)
	}
	alive := []string{}
	failed := []string{}
	for _, member := range members {
		if member.Alive == cluster.Alive {
			alive = append(alive, member.Name)
		} else {
			failed = append(failed, member.Name)
		}
	}
	incidents := incidentsOf(status, failed)
	status.Alive = alive
	status.Failed = failed

	switch {
	case c.check:
		return c.printCheck(incidents, c.quickCheck(ctx, status))
	case c.json:
		status.Incidents = nil // Only --check has them.
		return c.printJSON(status)
	case !isTerminal(c.config.Stdout):
		c.printText(status)
		return nil
	}
	c.printVerdict(incidents, c.quickCheck(ctx, status))
	c.printBlankLine()
	if c.verbose {
		c.printText(status)
	} else {
		c.printOverview(status)
	}
	return nil
}

func (c *statusCommand) printText(status api.Status) {
	c.printWarnings(status)
	c.printNode(status)
	c.printAliases(status)
	c.printMirrors(status)
	c.printTables(status)
}

func (c *statusCommand) printWarnings(status api.Status) {
	for _, warning := range status.Warnings {
		c.printItem("WARNING: ", warning)
	}
	if len(status.Warnings) > 0 {
		c.printBlankLine()
	}
}

func (c *statusCommand) printNode(status api.Status) {
	role := status.State
	if status.Role != "" {
		role = status.Role + ", " + status.State
	}
	lookups := "answered"
	if !status.Ready {
		lookups = "not answered: " + status.NotReady
	}

	g := &grid{}
	g.add("node", fmt.Sprintf("%s (%s), postraft %s", status.Name, status.ID, status.Version))
	g.add("role", fmt.Sprintf("%s, term %d", role, status.Term))
	g.add("leader", describeLeader(status))
	g.add("lookups", lookups)
	g.add("behind", fmt.Sprintf("%d entries (applied %d, committed %d, last in the log %d)",
		status.Behind, status.AppliedIndex, status.CommitIndex, status.LastLogIndex))
	g.add("voters", strings.Join(status.Voters, " "))
	g.add("members", describeMembers(status))
	g.add("address", status.Address+", gossip "+status.Gossip)
	if status.Snapshots != nil {
		g.add("snapshots", describeSnapshots(*status.Snapshots))
	}
	addCertificateRows(g, status)
	for _, note := range status.Notes {
		g.add("note", note)
	}
	if status.Killed != "" {
		g.add("note", status.Killed)
	}
	addAnswerAges(g, status.Fallbacks)
	for _, state := range status.Postfix {
		g.add("Postfix", state.ConfigDir+": "+state.String())
	}
	if status.ConsoleURL != "" && isTerminal(c.config.Stdout) {
		g.add("console", status.ConsoleURL)
	}
	c.printGrid(g)
}

// addAnswerAges describes the fallback copies whose answers can be older than their last sync.
func addAnswerAges(g *grid, copies []api.FallbackState) {
	for _, state := range copies {
		if state.MaxAgeSeconds > 0 {
			g.add("copy", fmt.Sprintf("an answer for %s can be up to %d min old, because it may depend on more than the reader can watch",
				state.Table, state.MaxAgeSeconds/60))
		}
	}
}

func describeMembers(status api.Status) string {
	text := fmt.Sprintf("%d alive", len(status.Alive))
	if len(status.Failed) > 0 {
		text += fmt.Sprintf(", %d failed: %s", len(status.Failed), strings.Join(status.Failed, " "))
	}
	return text
}

func describeSnapshots(snapshots api.SnapshotState) string {
	if snapshots.AgeSeconds == nil {
		return "none yet in " + snapshots.Dir
	}
	age := time.Duration(*snapshots.AgeSeconds) * time.Second
	return fmt.Sprintf("the newest in %s is %v old", snapshots.Dir, age)
}

func describeLeader(status api.Status) string {
	lastContact := time.Duration(status.LastContactMS) * time.Millisecond
	switch {
	case status.Leader == "":
		return fmt.Sprintf("none for %v", lastContact)
	case status.State == "leader":
		return status.Leader
	default:
		return fmt.Sprintf("%s, last contact %v ago", status.Leader, lastContact)
	}
}

// addCertificateRows describes the certificate of the HTTPS API, if the agent serves it.
func addCertificateRows(g *grid, status api.Status) {
	if status.APIFingerprint != "" {
		g.add("API", "certificate "+status.APIFingerprint)
	}
	selfSigned := status.APICertificate
	if selfSigned == nil {
		return
	}
	g.add("", "for "+strings.Join(selfSigned.Names, " ")+", until "+selfSigned.Expires.Format(time.DateOnly))
	if selfSigned.Fingerprint != status.APIFingerprint {
		g.add("", "browsers and curl see the renewed "+selfSigned.Fingerprint)
	}
	g.add("", "fetch it: "+selfSigned.Fetch)
	if selfSigned.Renew != "" {
		g.add("", "get one for all names of this host: "+selfSigned.Renew)
	}
}

func (c *statusCommand) printAliases(status api.Status) {
	if len(status.Aliases) == 0 {
		return
	}
	g := newGrid("ALIAS", "TABLE")
	for _, alias := range status.Aliases {
		g.add(alias.Name, alias.Table)
	}
	c.printBlankLine()
	c.printGrid(g)
}

func (c *statusCommand) printMirrors(status api.Status) {
	if len(status.Mirrors) == 0 {
		return
	}
	g := newGrid("MIRROR", "TABLE", "VERSION", "STATE")
	for _, mirror := range status.Mirrors {
		state := "current"
		if mirror.Error != "" {
			state = "failed" // the warnings give the reason
		} else if mirror.Stale {
			state = "stale"
		} else if !mirror.Current {
			state = "being written"
		}
		g.add(mirror.Target, mirror.Table, mirror.Version, state)
	}
	c.printBlankLine()
	c.printGrid(g)
}

func (c *statusCommand) printTables(status api.Status) {
	if len(status.Tables) == 0 {
		return
	}
	g := newGrid("TABLE", "TYPE", "ENTRIES", "BYTES", "VERSION", "EARLIEST")
	for _, table := range status.Tables {
		g.add(table.Name, table.Type, table.Entries, table.Bytes, table.Version, table.Earliest)
	}
	c.printBlankLine()
	c.printGrid(g)
}

// A memberLag is one element of the JSON result of "status --all".
type memberLag struct {
	cluster.Member
	Behind *uint64 `json:"behind"` // null if the member did not answer
}

// showLag prints by how many log entries each member trails the most advanced one.
func (c *statusCommand) showLag(ctx context.Context) error {
	members, err := c.client().Members(ctx)
	if err != nil {
		return err
	}
	var newest uint64
	for _, member := range members {
		newest = max(newest, member.AppliedIndex)
	}
	lags := []memberLag{}
	for _, member := range members {
		lag := memberLag{Member: member}
		if member.AppliedIndex > 0 {
			lag.Behind = new(newest - member.AppliedIndex)
		}
		lags = append(lags, lag)
	}

	if c.json {
		return c.printJSON(lags)
	}
	g := newGrid("NAME", "ROLE", "LEADER", "ALIVE", "APPLIED", "BEHIND")
	for _, lag := range lags {
		behind := "no answer"
		if lag.Behind != nil {
			behind = strconv.FormatUint(*lag.Behind, 10)
		}
		g.add(lag.Name, lag.Role, leaderCell(lag.Member), lag.Alive, indexOrDash(lag.AppliedIndex), behind)
	}
	c.printGrid(g)
	return nil
}

// waitForNode waits until this node has applied --wait-index.
func (c *statusCommand) waitForNode(ctx context.Context) error {
	progress, err := c.waitApplied(ctx, c.waitIndex, thisNode)
	if err != nil {
		return err
	}
	if !progress.Reached {
		return progress.lagError(c.timeout)
	}
	return nil
}

// waitForMembers waits until all live members have applied --wait-index, and prints their progress.
func (c *statusCommand) waitForMembers(ctx context.Context) error {
	progress, err := c.waitApplied(ctx, c.waitIndex, allMembers)
	if err != nil {
		return err
	}
	if c.json {
		if err := c.printJSON(progress); err != nil {
			return err
		}
	} else {
		g := newGrid("NAME", "ALIVE", "APPLIED", fmt.Sprintf("INDEX %d", progress.Index))
		for _, member := range progress.Members {
			g.add(member.Name, member.Alive, indexOrDash(member.AppliedIndex), progress.describe(member))
		}
		c.printGrid(g)
	}
	if !progress.Reached {
		return progress.lagError(c.timeout)
	}
	return nil
}
