// A plugin for oxlint that forbids forms which only save lines. folders.lint.mjs says where it applies.

/** Each form, and what to write instead. */
const forms = {
  'ObjectExpression > SpreadElement > ObjectExpression': 'one property a line',
  'VariableDeclarator[id.type="ArrayPattern"][init.type="ArrayExpression"]': 'a declaration for each name',
  SequenceExpression: 'a block',
  'VariableDeclarator > AssignmentExpression': 'two statements',
  'ReturnStatement > UnaryExpression[operator="void"]': 'the call, and then return',
};

const rule = {
  create: (context) =>
    Object.fromEntries(
      Object.entries(forms).map(([selector, instead]) => [
        selector,
        (node) => context.report({ node, message: `This form only saves lines. Write ${instead}.` }),
      ]),
    ),
};

export default { meta: { name: 'plain' }, rules: { forms: rule } };
