// Package lintersdb replaces the package of that name in golangci-lint while tools/golangci builds it. The
// original knows some 120 linters, whose code takes four minutes to compile; these are all that
// .golangci.yml enables.
package lintersdb

import (
	"github.com/golangci/golangci-lint/v2/pkg/config"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/bodyclose"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/copyloopvar"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/errcheck"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/errorlint"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/forbidigo"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/govet"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/ineffassign"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/misspell"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/nolintlint"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/staticcheck"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/unconvert"
	"github.com/golangci/golangci-lint/v2/pkg/golinters/unused"
	"github.com/golangci/golangci-lint/v2/pkg/lint/linter"
)

// LinterBuilder makes the linters.
type LinterBuilder struct{}

// NewLinterBuilder is called by golangci-lint.
func NewLinterBuilder() *LinterBuilder { return new(LinterBuilder) }

// Build makes them with the settings of .golangci.yml.
func (LinterBuilder) Build(c *config.Config) ([]*linter.Config, error) {
	if c == nil {
		return nil, nil
	}
	s := &c.Linters.Settings
	all := []*linter.Config{
		linter.NewConfig(ineffassign.New(&s.Ineffassign)),
		linter.NewConfig(misspell.New(&s.Misspell)),
		linter.NewConfig(nolintlint.New(&s.NoLintLint)),
		linter.NewConfig(unused.New(&s.Unused)).WithLoadForGoAnalysis().ConsiderSlow().WithChangeTypes(),
	}
	for _, typed := range []*linter.Config{
		linter.NewConfig(bodyclose.New(&s.BodyClose)),
		linter.NewConfig(copyloopvar.New(&s.CopyLoopVar)),
		linter.NewConfig(errcheck.New(&s.Errcheck)),
		linter.NewConfig(errorlint.New(&s.ErrorLint)),
		linter.NewConfig(forbidigo.New(&s.Forbidigo)),
		linter.NewConfig(govet.New(&s.Govet)),
		linter.NewConfig(staticcheck.New(&s.Staticcheck)),
		linter.NewConfig(unconvert.New(&s.Unconvert)),
	} {
		all = append(all, typed.WithLoadForGoAnalysis())
	}
	return all, nil
}
