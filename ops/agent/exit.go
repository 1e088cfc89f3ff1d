package agent

// This file tells the operator why an agent has stopped, or has refused to start.
//
// A service manager shows only an exit code, and "postraft status" cannot ask an agent that is not running. The agent therefore saves its
// last error in the run directory (package lastexit), where every command finds it.

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/nodestatus"
	"postraft/fsm"
	"postraft/ops/agent/config"
	"postraft/ops/agent/owner"
	"postraft/ops/api"
	"postraft/ops/host/lastexit"
)

// conflictWarningPeriod is how long a restarted agent reports the conflict that has stopped its predecessor. If the conflict persists,
// the agent detects it within this time, and stops too.
const conflictWarningPeriod = 30 * time.Second

// nodeExitError returns the agent's error for a node that has stopped on its own.
func (a *agent) nodeExitError() error {
	err := a.node.Err()
	switch {
	case err == nil:
		a.log.Info("agent stopping because its node has left the cluster")
		return nil
	case errors.Is(err, cluster.ErrRestart):
		return err
	case errors.Is(err, fsm.ErrUnreadable):
		return config.Errorf("%v; this is postraft %s", err, a.options.Version).Advise("install the version that the other relays run")
	case errors.Is(err, clustererr.ErrRefused) && cluster.HasLeft(a.fixed.Node.DataDir):
		return a.leftError(api.Internal)
	case errors.Is(err, clustererr.ErrRefused):
		return a.conflictError(err)
	default:
		return api.Errorf(api.Internal, "the node has stopped: %v", err).Advise("see the log for details")
	}
}

// permanentKind returns the kind of an error that no restart can fix. The kind determines the exit code. With --supervised it is
// api.Denied (77), after which the service manager does not restart the agent. Otherwise it is the usual kind.
func (a *agent) permanentKind(usual api.Kind) api.Kind {
	if a.options.Supervised {
		return api.Denied
	}
	return usual
}

// leftError returns the error for a node that cannot run because it is no longer a member.
func (a *agent) leftError(usual api.Kind) error {
	if a.options.Supervised {
		// Whatever the exit code is, systemd marks a service as failed if it exits without having reported that it is ready.
		a.notifySystemd("READY=1")
	}
	return api.NodeLeftError(a.permanentKind(usual))
}

// conflictError returns the error for a node that has stopped because another agent has its name or its ID.
func (a *agent) conflictError(cause error) error {
	if !errors.Is(cause, cluster.ErrCopiedData) {
		return api.ReasonNodeConflict.Errorf("the node has stopped: %v", cause).
			Advise("to see the names in use, run on a member: postraft members")
	}
	// A clone that kept restarting would take the place of its original as soon as that was down.
	return api.Errorf(a.permanentKind(api.Internal), "%v", cause).
		Because(api.ReasonNodeConflict).
		Advise("if this host is the clone, make it a new node from a member: " +
			"postraft invite | ssh HOST postraft init --join - --switch-cluster --name NAME; " +
			"if init did not set it up, give its agent another --name, and add --reset for one start")
}

// RecordFailure saves the error with which an agent exits, so that "postraft status" can report it. It does nothing if the run
// directory is unusable, because the error is also printed. Run calls it, so other callers need it only for an error of Settings.Load.
func RecordFailure(fixed *config.Fixed, err error) {
	if !mayRecordExit(fixed) {
		return
	}
	dataDir, pathErr := filepath.Abs(fixed.Node.DataDir)
	if pathErr != nil {
		return
	}
	failure := api.ForOperator(err)
	lastexit.Write(fixed.RunDir, lastexit.Record{
		Time:    time.Now(),
		Cause:   exitCause(failure.Reason),
		Message: strings.ReplaceAll(failure.Text, "\n", "; "),
		Advice:  failure.Next,
		DataDir: dataDir,
	})
}

// recordExit saves the outcome of Run. An ordinary shutdown needs no explanation, and leaves no record.
func recordExit(fixed *config.Fixed, err error) {
	if err == nil && cluster.HasLeft(fixed.Node.DataDir) {
		err = api.NodeLeftError(api.Config)
	}
	if err == nil {
		return
	}
	// The agent may have failed before it created its run directory. The default one is left to the service, which gives it the right owner.
	if fixed.RunDir != api.DefaultRunDir && !isRunDirInDataDir(fixed) {
		owner.MakeRunDir(fixed.RunDir) // RecordFailure checks the result.
	}
	RecordFailure(fixed, err)
}

func exitCause(reason api.Reason) lastexit.Cause {
	switch reason {
	case api.ReasonNodeLeft:
		return lastexit.Left
	case api.ReasonNodeConflict:
		return lastexit.Conflict
	default:
		return lastexit.Failed
	}
}

// mayRecordExit reports whether this process may write to the run directory.
func mayRecordExit(fixed *config.Fixed) bool {
	if owner.CheckRunDir(fixed.RunDir) != nil || isRunDirInDataDir(fixed) {
		return false
	}
	// If an agent is running there, this process was started by mistake, and its error says nothing about that agent.
	conn, err := net.Dial("unix", filepath.Join(fixed.RunDir, api.AdminSocket))
	if err != nil {
		return true
	}
	conn.Close()
	return false
}

// isRunDirInDataDir reports whether a record would change the data directory, which must not happen if that is damaged.
func isRunDirInDataDir(fixed *config.Fixed) bool {
	return strings.HasPrefix(filepath.Clean(fixed.RunDir)+"/", filepath.Clean(fixed.Node.DataDir)+"/")
}

// markRunning leaves a marker in the run directory, which remains there if this process is killed. A second call has no effect.
func (p *process) markRunning() {
	if err := p.lifetime.Begin(p.fixed.RunDir); err != nil {
		p.log.Debug("cannot mark the agent as running", "err", err) // The marker only serves an explanation.
	}
}

// takePreviousExit moves the record of the previous agent into memory, because it must not explain a later exit of this one.
func (a *agent) takePreviousExit() {
	a.previousExit, _ = lastexit.Read(a.fixed.RunDir)
	if err := lastexit.Remove(a.fixed.RunDir); err != nil {
		a.log.Warn("cannot remove the record of the previous exit", "err", err)
	}
}

// conflictWarnings reports the conflict that has stopped the previous agent, while this one has no leader. A container runtime restarts
// an agent after any exit code, and each run then lasts a second or two. Without this warning, the status would blame the network.
func conflictWarnings(previous lastexit.Record, status nodestatus.Status) []api.Warning {
	isResolved := status.Leader != "" || status.Discarded != "" || time.Since(status.Started) > conflictWarningPeriod
	if previous.Cause != lastexit.Conflict || isResolved {
		return nil
	}
	return []api.Warning{{
		Kind:   api.WarnNoCluster,
		Text:   fmt.Sprintf("the agent was restarted after this error: %s", previous.Message),
		Advice: previous.Advice,
	}}
}
