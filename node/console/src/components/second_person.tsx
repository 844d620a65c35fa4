// The fields in which a colleague confirms an emergency or a look.
import { Input } from 'antd';
import type { Schema } from '../api/client';
import { halfWidth } from '../format';
import { Field } from './form';
import { CLINICIANS, PeoplePicker } from './people';

export interface SecondPersonValues {
  colleague?: string;
  password?: string;
  colleague_code?: string;
}

/** The API has one field for the second person, and the form has three. */
export const COLLEAGUE_FIELDS: Record<string, string> = {
  'break_glass.invalid_second_person': 'colleague',
  'break_glass.wrong_second_person': 'password',
  'break_glass.second_person_code': 'colleague_code',
};

export function secondPersonOf({ colleague = '', password = '', colleague_code = '' }: SecondPersonValues): Schema['SecondPerson'] {
  return { name: colleague.trim(), password, code: halfWidth(colleague_code) || undefined };
}

export function SecondPersonFields() {
  // `new-password` keeps the browser from filling in the signed-in user's own.
  return (
    <>
      <div className="pair">
        <Field name="colleague" label="colleagueName" required><PeoplePicker roles={CLINICIANS} /></Field>
        <Field name="password" label="colleaguePassword" required><Input type="password" autoComplete="new-password" /></Field>
      </div>
      <Field name="colleague_code" label="colleagueCode"><Input inputMode="numeric" /></Field>
    </>
  );
}
