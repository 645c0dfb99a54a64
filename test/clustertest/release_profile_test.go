//go:build integration

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

const wholeProfile = `{"phone":"555","timeZone":"Asia/Tokyo","photo":"` + ownPhoto + `"}`

// hasProfile returns an error unless the planner is shown with wholeProfile.
func (b *belongings) hasProfile(ctx context.Context, n *node) error {
	url := n.url("/v1/people/" + userMRI(planner))
	person, err := b.cluster.ask(ctx, url, &request{token: b.person(planner)})
	if err == nil && !strings.Contains(string(person), `"phone":"555","timeZone":"Asia/Tokyo"`) {
		err = fmt.Errorf("the profile is missing in %s", person)
	}
	_, errPhoto := b.cluster.ask(ctx, url+"/photo", &request{token: b.person(planner)})
	return errors.Join(err, errPhoto)
}
