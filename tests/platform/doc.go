// Package platform tests the files in deploy under the supervisors that they are written for. The Debian
// package, compose.yaml and a memory limit run in an emulated machine that has no network device. The chart
// runs against the Kubernetes API server and StatefulSet controller. Run the tests with make test-platform.
package platform
