//! Binary operators between vectors, and between vectors and scalars.

use promql::ast::Binary;
use promql::{BinaryOp, ValueType};
use series::QueryError;

use super::builder::{Builder, Pipe};
use super::{SinkPlan, Source};
use crate::join::Join;
use crate::ledger::{NodeKind, ScopeId};
use crate::vector::{RowOp, WithScalar};

impl Builder {
    pub(super) fn binary(&mut self, binary: &Binary, scope: ScopeId) -> Result<Pipe, QueryError> {
        let context = self.context;
        // Comparisons and trimming read the buckets. Histograms without buckets get explicit reset hints, which may conflict
        // in a sum or a difference.
        self.context.wants_statistics &=
            matches!(binary.op, BinaryOp::Mul | BinaryOp::Div | BinaryOp::And | BinaryOp::Or | BinaryOp::Unless);
        let pipe = self.binary_of(binary, scope);
        self.context = context;
        pipe
    }

    fn binary_of(&mut self, binary: &Binary, scope: ScopeId) -> Result<Pipe, QueryError> {
        match (binary.left.value_type(), binary.right.value_type()) {
            (ValueType::Scalar, _) => {
                let (scalar, scalar_node) = self.scalar(&binary.left, scope)?;
                let pipe = self.vector(&binary.right, scope)?;
                let operands = vec![scalar_node, pipe.node];
                Ok(self.operate(pipe, with_scalar(binary, scalar, true), operands, scope))
            }
            (_, ValueType::Scalar) => {
                let pipe = self.vector(&binary.left, scope)?;
                let pipe = self.settled_before(&binary.right, pipe);
                let (scalar, scalar_node) = self.scalar(&binary.right, scope)?;
                let operands = vec![pipe.node, scalar_node];
                Ok(self.operate(pipe, with_scalar(binary, scalar, false), operands, scope))
            }
            _ => self.join(binary, scope),
        }
    }

    fn join(&mut self, binary: &Binary, scope: ScopeId) -> Result<Pipe, QueryError> {
        let left = self.vector(&binary.left, scope)?;
        let left_node = left.node;
        // The left operand is closed first, so that of two errors the left one is reported, as in Prometheus.
        let left = self.close(left, SinkPlan::Collect, None);
        let right = self.vector(&binary.right, scope)?;
        let node = self.node(NodeKind::Vector, vec![left_node, right.node], scope);
        let join = Join::new(binary);
        let right = self.close(right, SinkPlan::Collect, None);
        self.narrow(binary, left, right);
        let source = Source::Join { left, right, join };
        Ok(Pipe::new(source, self.grid(scope), node))
    }
}

fn with_scalar(binary: &Binary, scalar: crate::scalar::ScalarExpr, is_scalar_left: bool) -> RowOp {
    let op = binary.op;
    let returns_bool = binary.returns_bool;
    let span = binary.span;
    RowOp::WithScalar(WithScalar { op, scalar, is_scalar_left, returns_bool, span })
}
