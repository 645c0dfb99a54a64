//go:build integration && !long

package clustertest

const tier = integrationTier
