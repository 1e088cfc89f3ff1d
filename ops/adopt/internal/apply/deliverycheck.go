package apply

// A migration compares the answers of each table before and after it changes main.cf. Equal answers do not prove that mail is still
// delivered, because a daemon may be unable to use a raft table: virtual(8) exits when it finds proxy:raft:boxes. So this file also checks
// the configuration of each daemon that gets mail. A problem that the migration has caused makes it fail, and be rolled back.

import (
	"context"
	"fmt"
	"slices"

	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/route/conf"
)

// addDeliveryCheck makes some stages fail if a daemon that gets mail has a problem afterwards that it does not have now.
func (r *Relay) addDeliveryCheck(ctx context.Context, stages []rollout.Stage) error {
	before, err := readDeliveryModel(ctx, r.Host, r.config.Agent, r.Host.Agent.Status)
	if err != nil {
		return fmt.Errorf("read the configuration of Postfix: %w", err)
	}
	for i, stage := range stages {
		stages[i].Verify = func(ctx context.Context) error {
			if stage.Verify != nil {
				if err := stage.Verify(ctx); err != nil {
					return err
				}
			}
			return r.verifyDelivery(ctx, before)
		}
	}
	return nil
}

func (r *Relay) verifyDelivery(ctx context.Context, before *deliveryModel) error {
	status, err := r.config.Agent.Status(ctx)
	if err != nil {
		return err
	}
	after, err := readDeliveryModel(ctx, r.Host, r.config.Agent, status)
	if err != nil {
		return err
	}
	return after.compareWith(ctx, before)
}

// compareWith returns an error for the first daemon that gets mail, and has a problem that it did not have before.
func (m *deliveryModel) compareWith(ctx context.Context, before *deliveryModel) error {
	var earlier []conf.Problem
	for _, service := range before.setup.Config.Services() {
		earlier = append(earlier, service.Check(nil)...)
	}
	used := m.setup.Config.UsedServices()
	for _, service := range m.setup.Config.Services() {
		problem, isNew := newProblemOf(service, earlier)
		if !isNew {
			continue
		}
		if slices.Contains(used, service) || mayGetMail(service, m.routes(ctx)) {
			return fmt.Errorf("the service %s would hold mail, because %s", service, problem.Message)
		}
	}
	return nil
}

// newProblemOf returns a serious problem of a service that is not among the earlier ones. The names of its tables may have changed.
func newProblemOf(service *conf.Service, earlier []conf.Problem) (problem conf.Problem, exists bool) {
	for _, problem := range service.Check(nil) {
		isKnown := slices.ContainsFunc(earlier, func(other conf.Problem) bool {
			return other.Service == problem.Service && other.Parameter == problem.Parameter
		})
		if problem.IsSerious() && !isKnown {
			return problem, true
		}
	}
	return conf.Problem{}, false
}
