package operator

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// Greeting is the custom resource of config/crd.
type Greeting struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              GreetingSpec `json:"spec"`
}

// GreetingSpec has no pointers, slices or maps, so an assignment copies it deeply.
type GreetingSpec struct {
	Message string `json:"message"`
}

// GreetingList is the response to a list request.
type GreetingList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Greeting `json:"items"`
}

// Managers and clients use client-go's scheme by default.
func init() {
	version := schema.GroupVersion{Group: "demo.example.com", Version: "v1"}
	scheme.Scheme.AddKnownTypes(version, &Greeting{}, &GreetingList{})
	metav1.AddToGroupVersion(scheme.Scheme, version)
}

// DeepCopyObject implements runtime.Object.
func (g *Greeting) DeepCopyObject() runtime.Object {
	return &Greeting{g.TypeMeta, *g.ObjectMeta.DeepCopy(), g.Spec}
}

// DeepCopyObject implements runtime.Object.
func (l *GreetingList) DeepCopyObject() runtime.Object {
	items := make([]Greeting, len(l.Items))
	for i := range items {
		items[i] = *l.Items[i].DeepCopyObject().(*Greeting)
	}
	return &GreetingList{l.TypeMeta, *l.ListMeta.DeepCopy(), items}
}
