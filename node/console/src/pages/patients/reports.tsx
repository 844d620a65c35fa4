// The reports of one of the patient's studies, with the same next steps after a refusal as its images have.
import { ReportsDialog } from '../reports/reading';
import { useCare } from './care';
import { NewerStudy, useStudyName } from './newer';
import type { Target } from './opening';
import { Refusal } from './refusal';

export function PatientReports({ target, onClose }: { target: Target; onClose: () => void }) {
  const { patient, purpose, studies } = useCare();
  const nameOf = useStudyName();
  const study = studies.find(listed => listed.study_uid === target.uid && listed.site === target.site);
  return (
    <ReportsDialog
      title={study ? nameOf(study) : target.title}
      examination={{ date: study?.study_date ?? '', hospital: target.siteName }}
      query={{ study: target.uid, patient, purpose, holder: target.isOwn ? undefined : target.site }}
      notice={<NewerStudy uid={target.uid} history={studies} />}
      isOwn={target.isOwn}
      refusal={(error, retry) => <Refusal error={error} source={target} retry={retry} />}
      onClose={onClose}
    />
  );
}
