package agent

import (
	"context"
	"errors"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
)

// StopTimeout limits a graceful shutdown. With leave_on_stop, leave_timeout is added to it.
const StopTimeout = 4800 * time.Millisecond

// The limits of the individual steps of a shutdown.
const (
	firstTransferTimeout = time.Second
	lastTransferTimeout  = 3 * time.Second
	apiDrainTimeout      = time.Second
	monitorDrainTimeout  = 200 * time.Millisecond
	taskDrainTimeout     = time.Second
)

// stop shuts a serving agent down, and gives up after StopTimeout. If leave is set, it returns an
// error unless the node has left the cluster.
func (a *agent) stop(stopServing func(), leave bool) error {
	timeout := StopTimeout
	if leave {
		timeout += a.fixed.LeaveTimeout
	}

	doneCh := make(chan struct{})
	leftCh := make(chan error, 1)
	go func() {
		defer close(doneCh)
		a.shutDown(stopServing, leave, leftCh)
	}()
	select {
	case <-doneCh:
	case <-time.After(timeout):
		// The process exits next. That is safe, because even kill -9 loses no acknowledged write.
		a.log.Warn("graceful shutdown timed out, exiting now", "after", timeout)
	}

	if !leave {
		return nil
	}
	select {
	case err := <-leftCh:
		return err
	default:
		return api.Errorf(api.Retry, "the agent did not stop in time, and its node may still be a member")
	}
}

// shutDown stops everything in an order that keeps requests from failing:
//
//  1. Transfer the leadership, while lookups are still served.
//  2. Stop accepting requests, and let those in progress finish. Then stop the board, which they use, and the health checks.
//  3. If leave is set, leave the cluster and send the outcome to leftCh.
//  4. Wait for all background jobs, which were told to end in step 2.
//  5. Close the node, and release the front ends.
func (a *agent) shutDown(stopServing func(), leave bool, leftCh chan<- error) {
	// A departing leader chooses its successor later, when it knows which voters remain.
	if !leave {
		// If this fails, close tries again.
		withTimeout(firstTransferTimeout, a.transferLeadership)
	}

	stopServing()
	if err := withTimeout(apiDrainTimeout, a.apiServer.Shutdown); err != nil {
		a.log.Warn("API requests were interrupted", "err", err)
	}
	// Soon after a start, the changes in progress still wait for the board's first exchange.
	a.stopBoard()
	withTimeout(monitorDrainTimeout, a.monitor.Shutdown)

	if leave {
		leftCh <- a.leaveCluster()
	}

	// Closing the node ends the writes that are still waiting for a leader.
	forceClose := time.AfterFunc(taskDrainTimeout, a.node.Close)
	a.tasks.Wait()
	forceClose.Stop()
	a.close()
}

// close releases whatever open has acquired.
func (a *agent) close() {
	if a.sockets != nil {
		a.sockets.Close()
	}
	if a.handoff != nil {
		a.handoff.Close()
	}
	withTimeout(monitorDrainTimeout, a.monitor.Shutdown)
	if a.apiServer != nil {
		withTimeout(apiDrainTimeout, a.apiServer.Shutdown)
	}
	if a.node.Node != nil {
		if err := withTimeout(lastTransferTimeout, a.transferLeadership); err != nil {
			a.log.Warn("cannot transfer the leadership", "err", err)
		}
		a.node.Close()
	}

	// This comes last, because the front ends then start looking for the next agent.
	if a.frontEnds != nil {
		a.frontEnds.Close()
	}
}

// transferLeadership hands the leadership to another voter, if this node has it.
func (a *agent) transferLeadership(ctx context.Context) error {
	status := a.node.Status()
	if status.State != "leader" || len(status.Voters) < 2 {
		return nil
	}
	return a.node.TransferLeader(ctx, "")
}

// leaveCluster implements leave_on_stop. It returns an error if the node may still be a member
// after leave_timeout. The last member stays, and keeps the tables for its next start.
func (a *agent) leaveCluster() error {
	status := a.node.Status()
	if status.Role == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.fixed.LeaveTimeout)
	defer cancel()
	err := a.node.LeaveUntilRestart(ctx, api.ResetMarkPrefix+"leave_on_stop")
	if err == nil || errors.Is(err, cluster.ErrLastMember) {
		return nil
	}
	failure := api.Errorf(api.Retry, "%s could not leave the cluster within leave_timeout (%v) and may still be a member: %v",
		status.Name, a.fixed.LeaveTimeout, err)
	return failure.Advise("start it again with its data directory, or run on another node: postraft remove %s", status.Name)
}

// withTimeout calls fn with a context that is independent of the agent's, which has ended.
func withTimeout(timeout time.Duration, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return fn(ctx)
}
