package sourcesync

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/tables"
)

// A trackedSource is a source that this node defines, with what the node has learned about it. It is safe for concurrent use.
type trackedSource struct {
	table            Table
	postfixConfigDir string
	order            orderTracker
	copyProgress     copyProgress // only for a fallback copy

	mu          sync.Mutex // guards the fields below
	state       sourceReport
	progress    progress
	login       string // see source.Source.Login; it must not leave the process
	lane        lane
	receipts    receipts
	dueBy       time.Time       // when the reader's next sync must have ended; zero before its first
	allowance   time.Duration   // how long that sync may take
	longestSync time.Duration   // of the recent ones; most batches of a database skip its large tables
	readTimes   []time.Duration // of the latest reads, oldest first
	trial       trialRead       // the last dry run as a standby

	hasManualFailure bool // a manual sync has failed since the last scheduled one began
	isBeingRead      bool // a batch is waiting for the source; another cluster is followed without batches
}

// A progress is the part of a source's state that changes with every sync. It is therefore not on the board.
type progress struct {
	Read    time.Time `json:"read,omitzero"` // start of the last successful sync
	Entries int       `json:"entries"`
	Every   string    `json:"every"` // the current interval

	// These describe a fallback copy; see copyProgress.
	OldestAnswer time.Time     `json:"oldest_answer,omitzero"`
	TotalBusy    time.Duration `json:"total_busy,omitzero"`

	// RefusedComparisonLogin is the loginHint of a login that the server has refused in one of the node's comparisons; see lockout.go.
	RefusedComparisonLogin string `json:"refused_look_login,omitempty"`
}

// report returns what the other nodes should know.
func (o *trackedSource) report() sourceReport {
	o.mu.Lock()
	defer o.mu.Unlock()
	report := o.state
	report.Source = o.table.Source.String()
	report.Every = dict.FormatDuration(o.table.longestInterval())
	report.Receipt = o.receipts.posted
	if report.Failure == nil && o.isOverdueLocked() {
		report.IsOverdue = true
		report.IsNodeFault = !o.table.Source.IsRemote() && !o.isBeingRead // For example, the sync waits for the node's full disk.
		report.Failure = api.Errorf(api.Retry, "a sync is overdue").
			Advise("look for a query or command that hangs, and check that the cluster has a leader")
	}
	return report
}

// beginRead records that a sync waits for the source, until endRead is called.
func (o *trackedSource) beginRead() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.isBeingRead = true
}

func (o *trackedSource) endRead() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.isBeingRead = false
}

func (o *trackedSource) isOverdueLocked() bool {
	return !o.dueBy.IsZero() && time.Now().After(o.dueBy)
}

// serveRequest lets the report answer a request for a sync at an index, if there has been such a sync.
func (o *trackedSource) serveRequest(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.receipts.serve(index)
}

func (o *trackedSource) currentProgress() progress {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.progress
}

// setDigest records the outcome of reading the definition. After an error, the last digest remains.
func (o *trackedSource) setDigest(digest string, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Unusable = publishable(err)
	if err == nil && digest != o.state.Digest {
		o.state.Digest = digest
		o.state.HasRead = false
		o.state.CanTakeOver = false
	}
}

func (o *trackedSource) setDatabase(description string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Database = description
}

// setLogin records the login in the source's file. It is empty if that cannot be read, and the last one then remains.
func (o *trackedSource) setLogin(login string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if login != "" && login != o.login {
		o.login = login
		o.state.RefusedLogin = ""
		o.state.RefusedAt = time.Time{}
	}
}

func (o *trackedSource) currentLogin() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.login
}

// A loginRefusal says which login a server has refused, and when. The zero value means that there is none.
type loginRefusal struct {
	hint string // see loginHint
	at   time.Time
}

// recordAccount records what a batch has learned about the account; see sourceReport.
func (o *trackedSource) recordAccount(refused loginRefusal, result source.RoundResult) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.RefusedLogin = refused.hint
	o.state.RefusedAt = refused.at.UTC()
	o.state.HasHostDown = errors.Is(result.Err, source.ErrUnreachable)
	o.state.AccountAdvice = result.Advice
	if hasReachedServer := result.Err == nil && len(result.Outcomes) > 0; hasReachedServer {
		o.state.IsFenced = false
	}
}

// recordFailureKind records the details of a sync's failure; see sourceReport.
func (o *trackedSource) recordFailureKind(deniedLogin string, isUnstorable bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.DeniedLogin = deniedLogin
	o.state.IsUnstorable = isUnstorable
}

// isPending reports whether the node has yet to look at the definition.
func (o *trackedSource) isPending() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.isPending()
}

// hasNewDefinition reports whether the definition has changed since a sync began.
func (o *trackedSource) hasNewDefinition(last syncStart) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.Digest != last.digest
}

func (o *trackedSource) setEmptied(isEmptied bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.IsEmptied = isEmptied
}

type syncStart struct {
	at     time.Time
	digest string // of the definition at that time
	index  uint64 // see receipt.Began
}

func (o *trackedSource) begin(index uint64) syncStart {
	return syncStart{at: time.Now(), digest: o.report().Digest, index: index}
}

// recordSync records the outcome of a sync by the reader.
func (o *trackedSource) recordSync(began syncStart, result tables.ImportResult, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordSyncLocked(began, result, err)
}

// recordStep is recordSync for a step from another cluster.
func (o *trackedSource) recordStep(began syncStart, outcome stepOutcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordSyncLocked(began, outcome.result, outcome.err)
	o.state.IsRemoteStale = outcome.isStale
}

func (o *trackedSource) recordSyncLocked(began syncStart, result tables.ImportResult, err error) {
	isOverdue := o.isOverdueLocked()
	wasHealthy := o.state.HasRead && o.state.Failure == nil && !o.state.IsRemoteStale && !isOverdue
	ofNode, isNodeFault := errors.AsType[*nodeError](err)
	if isNodeFault && ofNode.phase == beforeRead && o.state.cannotRead() && !o.state.IsNodeFault {
		return // Nothing says that the source works again.
	}
	o.state.Failure = publishable(err)
	o.state.IsNodeFault = isNodeFault
	if err != nil {
		return
	}

	// A sync that has hung may have read its entries long ago, so it does not count.
	hasHung := isOverdue && began.at.Before(o.dueBy)
	o.state.HasRead = began.digest == o.state.Digest && !hasHung
	o.state.IsFenced = false
	// A manual sync may have begun later, and ended earlier.
	o.receipts.latest = receipt{Began: max(began.index, o.receipts.latest.Began), Version: result.Version}
	if !wasHealthy {
		o.receipts.posted = o.receipts.latest
	}
	if began.at.After(o.progress.Read) {
		o.progress.Read = began.at
		o.progress.Entries = result.Imported()
		o.copyProgress.fillProgress(&o.progress)
	}
}

func (o *trackedSource) recordTrial(began syncStart, err error, deniedLogin string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.CanTakeOver = err == nil && began.digest == o.state.Digest
	o.state.DeniedDryRunLogin = deniedLogin
}

func (o *trackedSource) setLastTrial(trial trialRead) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.trial = trial
}

func (o *trackedSource) lastTrial() trialRead {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.trial
}

// recordNotices records which settings the last read could not honour.
func (o *trackedSource) recordNotices(notices []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Notices = strings.Join(notices, "; ")
}

func (o *trackedSource) recordRead(took time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.readTimes = append(o.readTimes, took)
	o.readTimes = o.readTimes[max(0, len(o.readTimes)-readTimesKept):]
}

// readCost returns how long a read takes when nothing delays it, or 0 until that is known. The first read of a cold server
// must not delay new mailboxes for a minute.
func (o *trackedSource) readCost() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.readTimes) < readTimesKept {
		return 0
	}
	return slices.Min(o.readTimes)
}

// schedule records that the next sync begins an interval after the last one, which began at start and has just ended.
func (o *trackedSource) schedule(start time.Time, interval time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.progress.Every = dict.FormatDuration(interval)
	took := time.Since(start)
	o.allowance = 2*max(took, o.longestSync) + overdueMargin
	o.longestSync = max(took, o.longestSync*9/10)
	o.dueBy = start.Add(max(interval, took) + o.allowance)
}

// expectSyncNow records that the next sync begins now, which may be earlier than scheduled.
func (o *trackedSource) expectSyncNow() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dueBy = time.Now().Add(o.allowance)
	o.hasManualFailure = false
}

// recordManualFailure brings the next scheduled sync forward. That sync decides whether the table is stale, because a manual one can also
// fail for its own options, or because its caller has left.
func (o *trackedSource) recordManualFailure() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hasManualFailure = true
}

// needsSync reports whether the outcome of the last sync no longer counts. Its definition may have changed, for example, or a manual sync
// may have failed since.
func (o *trackedSource) needsSync() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.hasManualFailure && o.state.RefusedLogin != "" {
		// The manual sync has tried the login again, and mail waits until the relays know the result. If the login is still refused, the
		// next sync only repeats that error, and does not contact the server.
		return true
	}
	return o.state.Failure == nil && (!o.state.HasRead || o.hasManualFailure)
}

func (o *trackedSource) hasFailed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.Failure != nil
}

// forgetSyncs is called while another node is the reader, because nothing would correct the outcome of this node's last sync.
func (o *trackedSource) forgetSyncs() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.HasRead = false
	o.state.Failure = nil
	o.state.IsNodeFault = false
	o.state.IsRemoteStale = false
	o.state.IsEmptied = false
	o.state.DeniedLogin = ""
	o.dueBy = time.Time{}
	o.copyProgress.setReplacement(nil)
	if o.trial.hasExpired() {
		o.trial.entries = nil // This frees an old version of the table.
	}
}

// forgetTrial is called when the node stops making dry runs.
func (o *trackedSource) forgetTrial() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.CanTakeOver = false
	o.state.DeniedDryRunLogin = ""
}

// publishable returns an error with its advice, in a form that JSON preserves. It returns nil for nil.
func publishable(err error) *api.Error {
	if err == nil {
		return nil
	}
	advised := api.ForOperator(err)
	if advised.Reason == api.ReasonUnavailable {
		advised.Next = "" // That advice is to read the status, which is where this error appears.
	}
	return &api.Error{Kind: advised.Kind, Text: advised.Text, Next: advised.Next}
}
