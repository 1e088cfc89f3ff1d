package reader

import (
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/queryshape"
)

// TestRenewal_CoversEachPeriod ensures that the cursor passes all probes once in a period, even if each round has the budget for only half
// of what is due.
func TestRenewal_CoversEachPeriod(t *testing.T) {
	for period, plan := range map[time.Duration]queryshape.Plan{stablePeriod: {}, time.Hour: {IsVolatile: true}} {
		synctest.Test(t, func(t *testing.T) {
			var r renewal
			job := copyfill.Job{Query: copyfill.Query{Plan: plan}}
			r.record(job, copyfill.Result{Probes: 1_000_000})

			const interval = 10 * time.Second
			circles := 0.0
			for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(interval) {
				job.RenewFrom, job.RenewSpan = r.due(WhatIsDue)
				r.record(job, copyfill.Result{Probes: 1_000_000, RenewedSpan: job.RenewSpan / 2})
				circles += float64(job.RenewSpan/2) / wholeCircle
			}
			if atLeast := 1 - float64(maxRenewalPause+interval)/float64(period); circles < atLeast || circles > 1 {
				t.Errorf("the cursor has moved %.4f circles in %v", circles, period)
			}
		})
	}
}
