// Package setup turns a host into a node, for "postraft init" and "postraft invite".
//
// A set-up has three steps: Prepare checks everything and changes nothing, Plan.Write creates the secret file and the configuration,
// and Plan.Start starts the service and waits for the cluster. Each step looks at what exists, so an interrupted set-up is resumed by
// repeating it. A secret file is replaced only when the operator asks for a switch of clusters (switch.go). A configuration is replaced
// only if it is the package's example, or if this package wrote it, nobody has edited it, and the node is not a member of a cluster.
package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/ops/agent/preflight"
	"postraft/ops/api"
	"postraft/ops/keyring"
)

// ServiceConfig is the configuration file that postraft.service reads.
const ServiceConfig = "/etc/postraft/postraft.cf"

// A Request describes the node that the operator wants.
type Request struct {
	Config     string      // absolute path of the configuration file
	Settings   Settings    // what the operator has set explicitly
	Invitation *Invitation // nil for the first node of a cluster
	Version    string      // of this program

	// SwitchCluster lets a member of another cluster follow the invitation.
	SwitchCluster bool

	Warn func(text string) // receives what does not stop the set-up
}

// A Plan is a Request that has passed all checks.
type Plan struct {
	request Request
	node    node
	file    configFile    // as it is on disk
	wanted  Settings      // what the file must be replaced with; nil to keep it
	secrets trust.Secrets // what the secret file must be created with; nil to keep it
	changed bool          // a file has been written

	clusterSwitch *clusterSwitch // nil unless the node moves to another cluster
	isClone       bool           // the data directory is a copy of that of a running member
	hasService    bool           // systemd starts the agent; otherwise the operator does
}

// Prepare checks that the host can become the requested node, and changes nothing.
func Prepare(ctx context.Context, request Request) (*Plan, error) {
	if err := request.check(); err != nil {
		return nil, err
	}
	file, err := readConfigFile(request.Config)
	if err != nil {
		return nil, err
	}
	p := &Plan{request: request, file: file, hasService: hasService(ctx, request.Config)}
	if err := p.planConfig(ctx); err != nil {
		return nil, err
	}
	if err := p.planSecrets(ctx); err != nil {
		return nil, err
	}
	if p.node.isMember() {
		return p, nil
	}
	if err := p.node.checkNew(ctx); err != nil {
		return nil, err
	}
	if request.Invitation != nil {
		if err := p.checkJoin(ctx); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// check refuses the settings with which the node would wait forever, or form a cluster of its own.
func (r Request) check() error {
	if r.SwitchCluster && r.Invitation == nil {
		return api.Errorf(api.Usage, "--switch-cluster needs an invitation").Advise("give one with --join")
	}
	expect, isSet := r.Settings[bootstrapExpect]
	if isSet && r.Invitation != nil {
		return api.Errorf(api.Usage, "a node that joins a cluster must not bootstrap one").Advise("leave out --bootstrap-expect")
	}
	if isSet && expect != "1" {
		return api.Errorf(api.Usage, "init forms a cluster of one node, not of %s", expect).
			Advise("leave out --bootstrap-expect, and add the other nodes with: postraft invite")
	}
	return nil
}

// planConfig decides on the configuration, and describes the node that results from it.
func (p *Plan) planConfig(ctx context.Context) error {
	path := p.request.Config
	if p.file.state == foreign && p.request.SwitchCluster {
		return api.Errorf(api.Config, "%s exists, and init did not write it; nothing was changed", path).
			Advise(`give this node the cluster's secret and a join setting yourself, and see "Reset a node" in postraft-operations(7)`)
	}
	if p.file.state == foreign {
		return api.Errorf(api.Config, "%s exists, and init did not write it; nothing was changed", path).
			Advise("start the agent with that configuration, or move the file away and repeat the command")
	}
	if p.file.state == unused {
		return p.planFirstConfig(ctx)
	}

	current, err := loadNode(path)
	if err != nil {
		return err
	}
	p.isClone = p.request.Invitation != nil && current.isCloneOfMember(ctx, p.request.Invitation)
	if p.isClone && !p.request.SwitchCluster && !current.dataDir.Has(store.DiscardMark) {
		return api.Errorf(api.Config, "%s is a copy of the data directory of a running member; nothing was changed", current.dataDir).
			Advise("to make this host a new node, repeat this command with --switch-cluster and another --name")
	}
	required := p.requiredSettings()
	if current.isMember() {
		// These matter only until the node has found its cluster, and an invitation may come from any member.
		delete(required, bootstrapExpect)
		delete(required, join)
	}
	if p.file.state == edited {
		delete(required, join) // Start gives the agent the address in the invitation.
	}
	differing := strings.Join(current.differences(required), ", ")
	switch {
	case differing == "":
		p.node = current
		return nil
	case current.isMember() && !p.startsAfresh(current) && slices.Contains(current.differences(required), "name"):
		return api.Errorf(api.Config, "this node is already set up under the name %s; nothing was changed", current.Name).
			Advise(`to rename it, run "postraft leave --yes" unless it has left, and repeat this command with --join and --switch-cluster`)
	case current.isMember() && !p.startsAfresh(current):
		return api.Errorf(api.Config, "this node is already set up, and %s has another value for %s; nothing was changed", path, differing).
			Advise("edit the file, and run: systemctl restart postraft")
	case p.file.state == edited:
		return api.Errorf(api.Config, "%s has been edited, so init does not set %s in it; nothing was changed", path, differing).
			Advise("write %s in the file, and repeat the command", required.quoteLines(current.differences(required)))
	}
	return p.planNewConfig(p.file.settings)
}

// requiredSettings returns the operator's settings, with the one that makes the node find its cluster.
func (p *Plan) requiredSettings() Settings {
	required := Settings{}
	maps.Copy(required, p.request.Settings)
	if p.request.Invitation != nil {
		required[join] = p.request.Invitation.Gossip
		required[bootstrapExpect] = "0"
	} else if p.file.state == unused {
		// A file without this setting belongs to a node that had a cluster, or wants to join one. It must not form another.
		required[bootstrapExpect] = "1"
	}
	return required
}

// planFirstConfig plans the configuration of a host that has none. It turns on automatic snapshots, unless the operator has decided.
func (p *Plan) planFirstConfig(ctx context.Context) error {
	if err := p.planNewConfig(Settings{}); err != nil {
		return err
	}
	_, isGiven := p.wanted[snapshotDir]
	if isGiven || !p.canSaveSnapshots(ctx) {
		return nil
	}
	return p.planNewConfig(Settings{snapshotDir: preflight.StandardSnapshotDir})
}

// planNewConfig plans a configuration that has the required settings in addition to those of an earlier attempt.
func (p *Plan) planNewConfig(earlier Settings) error {
	p.wanted = Settings{}
	if p.request.Config != ServiceConfig {
		p.wanted[secretFile] = filepath.Join(filepath.Dir(p.request.Config), "secret")
	}
	maps.Copy(p.wanted, earlier)
	maps.Copy(p.wanted, p.requiredSettings())
	if p.wanted[bootstrapExpect] == "0" {
		delete(p.wanted, bootstrapExpect)
	}

	var err error
	p.node, err = describeNode(p.wanted)
	if err != nil {
		return err
	}
	isRejoining := p.file.state == generated && p.wanted["data_dir"] == earlier["data_dir"] && p.startsAfresh(p.node)
	if p.node.isMember() && !isRejoining {
		return api.Errorf(api.Config, "%s has the data of a node that init did not set up; nothing was changed", p.node.dataDir).
			Advise("that may be the only copy of its tables, so restore its configuration; " +
				"to set up a new node instead, stop the agent and move the directory away")
	}
	if p.node.Nonvoter && p.node.BootstrapExpect > 0 {
		return api.Errorf(api.Usage, "the first node of a cluster must vote").Advise("leave out --nonvoter")
	}
	return nil
}

func (p *Plan) planSecrets(ctx context.Context) error {
	path := p.node.secretFile
	invitation := p.request.Invitation
	existing, err := keyring.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && invitation != nil:
		p.secrets = invitation.Secrets
		return nil
	case errors.Is(err, fs.ErrNotExist) && p.node.BootstrapExpect > 0 && !p.node.isMember():
		p.secrets = trust.Secrets{trust.NewSecret()}
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return api.Errorf(api.Config, "the secret file %s is missing, and a new secret would lock this node out", path).
			Advise("restore the file, or run on another node: postraft invite | ssh HOST postraft init --join -")
	case errors.Is(err, fs.ErrPermission):
		return fileError(err)
	case err != nil:
		return api.Errorf(api.Config, "%v", err)
	case invitation != nil && p.node.isMember():
		return p.planMemberJoin(ctx, existing)
	case invitation == nil || slices.Contains(existing, invitation.Secrets[0]):
		return nil
	}
	return api.Errorf(api.Config, "%s has another secret than the invitation; nothing was changed", path).
		Advise("to use that of the invitation, move the file away and repeat the command")
}

// Write creates the secret file and the configuration, unless they are in place.
func (p *Plan) Write(ctx context.Context) error {
	if p.clusterSwitch != nil {
		if err := p.leavePreviousCluster(ctx); err != nil {
			return fileError(err)
		}
	}
	// The secret comes first, so that an agent never finds a configuration without it.
	if p.secrets != nil {
		if err := createSecretFile(p.node.secretFile, p.secrets, p.node.dataDir); err != nil {
			return fileError(fmt.Errorf("create the secret file: %w", err))
		}
		p.changed = true
	}
	if p.wanted == nil {
		return nil
	}
	return p.writeConfig(p.wanted)
}

func (p *Plan) writeConfig(settings Settings) error {
	if err := writeConfigFile(p.request.Config, settings); err != nil {
		return fileError(fmt.Errorf("write the configuration: %w", err))
	}
	p.file = configFile{state: generated, settings: settings}
	p.changed = true
	return nil
}

func fileError(err error) error {
	if errors.Is(err, os.ErrPermission) {
		return api.Errorf(api.Denied, "%v", err).Advise("run the command as root; for a trial cluster without root, see: postraft agent --help")
	}
	return api.Errorf(api.Config, "%v", err)
}

// A Result is the JSON result of "postraft init".
type Result struct {
	Changed    bool     `json:"changed"` // a file was written, or the agent was started
	Name       string   `json:"name"`
	Config     string   `json:"config"`
	SecretFile string   `json:"secret_file"`
	Voters     []string `json:"voters"` // empty unless init has waited for the cluster
}

// Result describes what Write has done.
func (p *Plan) Result() Result {
	return Result{
		Changed:    p.changed,
		Name:       p.node.Name,
		Config:     p.request.Config,
		SecretFile: p.node.secretFile,
		Voters:     []string{},
	}
}

// ExpectedVoters returns how many voters the cluster will have once this node runs, or 0 if that is unknown.
func (p *Plan) ExpectedVoters() int {
	invitation := p.request.Invitation
	if invitation == nil || p.node.isMember() {
		return 0
	}
	voters := 0
	for _, member := range invitation.Members {
		if member.Voter && trust.NameOf(member.ID) != p.node.Name {
			voters++
		}
	}
	if !p.node.Nonvoter && voters < p.node.Voters {
		voters++
	}
	return voters
}
