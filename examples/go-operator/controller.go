// Package operator keeps the message of each Greeting in a ConfigMap of the same name.
package operator

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// SetupWithManager adds the controller of greetings to a manager.
func SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).
		For(&Greeting{}).
		Owns(&corev1.ConfigMap{}).
		Complete(reconcile.AsReconciler(mgr.GetClient(), reconciler{mgr.GetClient()}))
}

type reconciler struct {
	client.Client
}

func (r reconciler) Reconcile(ctx context.Context, greeting *Greeting) (ctrl.Result, error) {
	if !greeting.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, nil
	}
	child := &corev1.ConfigMap{ObjectMeta: ctrl.ObjectMeta{Namespace: greeting.Namespace, Name: greeting.Name}}
	_, err := ctrl.CreateOrUpdate(ctx, r, child, func() error {
		child.Data = map[string]string{"message": greeting.Spec.Message}
		return ctrl.SetControllerReference(greeting, child, r.Scheme())
	})
	return ctrl.Result{}, err
}
